//! Parses a DNS query and encodes the response.

use super::zone::Zone;
use hickory_proto::op::{Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, NS, SOA};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable, BinDecoder, BinEncodable, BinEncoder};
use rand::seq::SliceRandom;
use std::collections::HashSet;

/// Maximum size of a UDP response with EDNS, in bytes. It fits in the minimum IPv6 MTU.
const UDP_BYTES_MAX: u16 = 1_232;

/// Maximum size of a UDP response to a client on this machine, in bytes. Some clients, such as HAProxy,
/// never retry over TCP.
const LOOPBACK_BYTES_MAX: u16 = crate::os::datagrams::LOOPBACK_DATAGRAM_BYTES_MAX;

/// Maximum length of a CNAME chain within the zone.
const ALIASES_MAX: usize = 8;

#[derive(Clone, Copy)]
pub(super) enum Transport {
    Udp,
    LoopbackUdp,
    Tcp,
}

/// The data that queries are answered from.
pub(super) struct RecordSource<'a> {
    pub(super) zones: &'a [Zone],
    pub(super) ttl_s: u32,
    /// A node that is not ready knows neither that a name does not exist nor all instances of a service.
    pub(super) is_node_ready: bool,
}

/// Returns the response to a query. Returns `None` if the message is not a query, so that two servers cannot
/// respond to each other in a loop.
pub(super) fn respond(bytes: &[u8], transport: Transport, source: &RecordSource<'_>) -> Option<Vec<u8>> {
    let request_metadata = Header::from_bytes(bytes)
        .ok()
        .filter(|header| header.metadata.message_type == MessageType::Query)?
        .metadata;
    let mut response = Message::response(request_metadata.id, request_metadata.op_code);
    response.metadata = Metadata::response_from_request(&request_metadata);
    let Ok(request) = Message::from_vec(bytes) else {
        response.metadata.response_code = ResponseCode::FormErr;
        // A response without an OPT record would mean that EDNS is unsupported (RFC 6891, section 7).
        if let Some(query) = question_before_opt_record(bytes) {
            response.queries.push(query);
            response.edns.insert(Edns::new()).set_max_payload(UDP_BYTES_MAX);
        }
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
        _ if request_metadata.op_code != OpCode::Query => ResponseCode::NotImp,
        [query]
            if is_supported_query(query)
                && let Some(zone) = source.zone_of(&query.name) =>
        {
            source.answer(query, zone, &mut response)
        }
        [query] if is_supported_query(query) => source.answer_reverse_lookup(query, &mut response),
        [_] => ResponseCode::Refused,
        _ => ResponseCode::FormErr,
    };
    let limit = match transport {
        Transport::Udp => request.max_payload().min(UDP_BYTES_MAX),
        Transport::LoopbackUdp => request.max_payload().min(LOOPBACK_BYTES_MAX),
        Transport::Tcp => u16::MAX,
    };
    encode(response, limit)
}

/// Returns the question of a malformed query, if it is intact and an OPT record follows it.
fn question_before_opt_record(bytes: &[u8]) -> Option<Query> {
    let mut decoder = BinDecoder::new(bytes);
    Header::read(&mut decoder).ok().filter(|header| header.counts.queries == 1)?;
    let query = Query::read(&mut decoder).ok()?;
    Name::read(&mut decoder).ok()?;
    (RecordType::read(&mut decoder).ok()? == RecordType::OPT).then_some(query)
}

fn is_supported_query(query: &Query) -> bool {
    matches!(query.query_class, DNSClass::IN | DNSClass::ANY)
        && !matches!(query.query_type, RecordType::AXFR | RecordType::IXFR)
}

impl RecordSource<'_> {
    /// Returns the innermost zone that contains a name.
    fn zone_of(&self, name: &Name) -> Option<&Zone> {
        let zones = self.zones.iter().filter(|zone| zone.apex().zone_of(name));
        zones.max_by_key(|zone| zone.apex().num_labels())
    }

    /// Answers for the addresses of nodes and instances. Other names are refused, because another server may know them.
    fn answer_reverse_lookup(&self, query: &Query, response: &mut Message) -> ResponseCode {
        let Some(pointer) = self.zones.iter().find_map(|zone| zone.pointers.get(&query.name)) else {
            return ResponseCode::Refused;
        };
        response.metadata.authoritative = true;
        if matches!(query.query_type, RecordType::PTR | RecordType::ANY) {
            response.answers.push(Record::from_rdata(query.name.clone(), self.ttl_s, pointer.clone()));
        }
        ResponseCode::NoError
    }

    fn answer<'a>(&'a self, query: &Query, mut zone: &'a Zone, response: &mut Message) -> ResponseCode {
        response.metadata.authoritative = true;
        let mut name = query.name.clone();
        for _ in 0..ALIASES_MAX {
            let found = self.shuffled_records(&name, query.query_type);
            let is_known = !found.is_empty() || zone.records(&name).is_some_and(|all| !all.is_empty());
            if !self.is_node_ready && (!is_known || zone.is_service_name(&name)) {
                break;
            }
            let alias = match found.first().map(|record| &record.data) {
                None if zone.is_unsupported(&name) => break,
                None => {
                    // The SOA record sets the TTL for negative caching (RFC 2308).
                    response.authorities = self.shuffled_records(zone.apex(), RecordType::SOA);
                    return zone.records(&name).map_or(ResponseCode::NXDomain, |_| ResponseCode::NoError);
                }
                Some(RData::CNAME(CNAME(alias))) if query.query_type != RecordType::CNAME => {
                    Some(alias.clone())
                }
                Some(_) => None,
            };
            response.additionals = self.addresses_of_targets(&found);
            response.answers.extend(found);
            match alias {
                Some(alias) if let Some(next) = self.zone_of(&alias) => {
                    zone = next;
                    name = alias;
                }
                _ => return ResponseCode::NoError,
            }
        }
        response.answers.clear();
        ResponseCode::ServFail
    }

    /// Returns a name's records of the given type in random order. If there are none, returns one of its
    /// CNAME records.
    fn shuffled_records(&self, name: &Name, wanted: RecordType) -> Vec<Record> {
        let record = |data: &RData| Record::from_rdata(name.clone(), self.ttl_s, data.clone());
        let is_wanted = |data: &RData| wanted == RecordType::ANY || wanted == data.record_type();
        let Some(zone) = self.zone_of(name) else { return Vec::new() };
        if name == zone.apex() {
            // The zone is never transferred, so the serial, refresh, retry and expire values are arbitrary. It is
            // never delegated either, so it is its own name server, like the locally served zones of RFC 6303.
            let soa = SOA::new(zone.apex().clone(), Name::root(), 1, 3_600, 600, 86_400, self.ttl_s);
            let all = [RData::SOA(soa), RData::NS(NS(zone.apex().clone()))];
            return all.iter().filter(|data| is_wanted(data)).map(record).collect();
        }
        let all = zone.records(name).into_iter().flatten();
        let (mut aliases, mut found): (Vec<&RData>, Vec<&RData>) =
            all.partition(|record| matches!(record, RData::CNAME(_)));
        found.retain(|data| is_wanted(data));
        let (chosen, most) = if found.is_empty() { (&mut aliases, 1) } else { (&mut found, usize::MAX) };
        chosen.shuffle(&mut rand::rng());
        chosen.iter().copied().take(most).map(record).collect()
    }

    fn addresses_of_targets(&self, records: &[Record]) -> Vec<Record> {
        let targets = records.iter().filter_map(|record| match &record.data {
            RData::SRV(service) => Some(&service.target),
            _ => None,
        });
        let all = targets
            .collect::<HashSet<_>>()
            .into_iter()
            .flat_map(|name| self.shuffled_records(name, RecordType::ANY));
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
