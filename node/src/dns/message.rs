//! Parses a DNS query and encodes the response.

use super::zone::{APEX, SERVICES, Zone};
use hickory_proto::op::{Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, SOA};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable, BinEncodable, BinEncoder};
use rand::seq::SliceRandom;
use std::collections::HashSet;

/// Maximum size of a UDP response with EDNS, in bytes. It fits in the minimum IPv6 MTU.
const UDP_BYTES_MAX: u16 = 1_232;

/// Maximum length of a CNAME chain within the zone.
const ALIASES_MAX: usize = 8;

#[derive(Clone, Copy)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

/// The data that queries are answered from.
pub(super) struct Source<'a> {
    pub(super) zone: &'a Zone,
    pub(super) ttl_s: u32,
    /// A node that is not ready knows neither that a name does not exist nor all instances of a service.
    pub(super) is_ready: bool,
}

/// Returns the response to a query. Returns `None` if the message is not a query, so that two servers cannot
/// respond to each other in a loop.
pub(super) fn respond(bytes: &[u8], transport: Transport, source: &Source<'_>) -> Option<Vec<u8>> {
    let asked =
        Header::from_bytes(bytes).ok().filter(|it| it.metadata.message_type == MessageType::Query)?.metadata;
    let mut response = Message::response(asked.id, asked.op_code);
    response.metadata = Metadata::response_from_request(&asked);
    let Ok(request) = Message::from_vec(bytes) else {
        response.metadata.response_code = ResponseCode::FormErr;
        return response.to_vec().ok();
    };
    if let Some(theirs) = &request.edns {
        response
            .edns
            .insert(Edns::new())
            .set_max_payload(UDP_BYTES_MAX)
            .set_dnssec_ok(theirs.flags().dnssec_ok);
    }
    response.queries.extend(request.queries.first().cloned());
    response.metadata.response_code = match &request.queries[..] {
        _ if request.version() > 0 => ResponseCode::BADVERS,
        _ if asked.op_code != OpCode::Query => ResponseCode::NotImp,
        [query] if is_served(query) => source.answer(query, &mut response),
        [_] => ResponseCode::Refused,
        _ => ResponseCode::FormErr,
    };
    let limit = match transport {
        Transport::Udp => request.max_payload().min(UDP_BYTES_MAX),
        Transport::Tcp => u16::MAX,
    };
    encode(response, limit)
}

fn is_served(query: &Query) -> bool {
    APEX.zone_of(&query.name)
        && matches!(query.query_class, DNSClass::IN | DNSClass::ANY)
        && !matches!(query.query_type, RecordType::AXFR | RecordType::IXFR)
}

impl Source<'_> {
    fn answer(&self, query: &Query, response: &mut Message) -> ResponseCode {
        response.metadata.authoritative = true;
        let mut name = query.name.clone();
        for _ in 0..ALIASES_MAX {
            let found = self.select(&name, query.query_type);
            let alias = match found.first().map(|record| &record.data) {
                first if !self.is_ready && (first.is_none() || SERVICES.zone_of(&name)) => break,
                None => {
                    // The SOA record sets the TTL for negative caching (RFC 2308).
                    response.authorities = self.select(&APEX, RecordType::SOA);
                    return self
                        .zone
                        .records(&name)
                        .map_or(ResponseCode::NXDomain, |_| ResponseCode::NoError);
                }
                Some(RData::CNAME(CNAME(alias))) if query.query_type != RecordType::CNAME => {
                    Some(alias.clone())
                }
                Some(_) => None,
            };
            response.additionals = self.addresses_of_targets(&found);
            response.answers.extend(found);
            match alias {
                Some(alias) if APEX.zone_of(&alias) => name = alias,
                _ => return ResponseCode::NoError,
            }
        }
        response.answers.clear();
        ResponseCode::ServFail
    }

    /// Returns a name's records of the given type in random order. If there are none, returns one of its
    /// CNAME records.
    fn select(&self, name: &Name, wanted: RecordType) -> Vec<Record> {
        let record = |data: &RData| Record::from_rdata(name.clone(), self.ttl_s, data.clone());
        if wanted == RecordType::SOA && *name == *APEX {
            // The zone is never transferred, so the serial, refresh, retry and expire values are arbitrary.
            return vec![record(&RData::SOA(SOA::new(
                APEX.clone(),
                Name::root(),
                1,
                3_600,
                600,
                86_400,
                self.ttl_s,
            )))];
        }
        let all = self.zone.records(name).into_iter().flatten();
        let (mut aliases, mut found): (Vec<&RData>, Vec<&RData>) =
            all.partition(|it| matches!(it, RData::CNAME(_)));
        found.retain(|data| wanted == RecordType::ANY || wanted == data.record_type());
        let (chosen, most) = if found.is_empty() { (&mut aliases, 1) } else { (&mut found, usize::MAX) };
        chosen.shuffle(&mut rand::rng());
        chosen.iter().copied().take(most).map(record).collect()
    }

    fn addresses_of_targets(&self, records: &[Record]) -> Vec<Record> {
        let targets = records.iter().filter_map(|record| match &record.data {
            RData::SRV(service) => Some(&service.target),
            _ => None,
        });
        let all =
            targets.collect::<HashSet<_>>().into_iter().flat_map(|name| self.select(name, RecordType::ANY));
        all.filter(|record| record.data.ip_addr().is_some()).collect()
    }
}

/// Encodes a response in at most `limit` bytes. Additional records that do not fit are omitted without
/// setting the truncation flag (RFC 2181, section 9).
fn encode(mut response: Message, limit: u16) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut encoder = BinEncoder::new(&mut bytes);
    encoder.set_max_size(limit);
    response.emit(&mut encoder).ok()?;
    // The encoder may leave a partial record after the last one that fits.
    encoder.trim();
    if Header::from_bytes(&bytes).ok()?.metadata.truncation && !response.additionals.is_empty() {
        response.additionals.clear();
        return encode(response, limit);
    }
    Some(bytes)
}

#[cfg(test)]
mod tests;
