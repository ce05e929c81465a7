//! Sends the requests of clients to the nodes.

use super::session::SimSession;
use super::state::{Cluster, Completion, PendingRequest, TICK};
use rumormill_agent::request::{AcceptDataLoss, Request};
use rumormill_api::history::VersionView;
use rumormill_core::Duration;
use rumormill_core::store::Key;
use std::fmt::Debug;
use std::sync::mpsc::{self, TryRecvError};
use std::task::{Context, Poll, Waker};

/// The time within which every request must end.
const REQUEST_DURATION_MAX: Duration = Duration::from_secs(15);

/// The time after which an operator gives up on the seeds of a new node.
const OPERATOR_DELAY: Duration = Duration::from_secs(7);

/// This exceeds the timeout of a first sync.
const FIRST_START_MAX: Duration = Duration::from_secs(150);

type Response<R> = Result<<R as Request>::Response, <R as Request>::Error>;

impl Cluster {
    /// Runs a request until it has to wait. `on_response` is not called if the node stops first.
    pub(crate) fn submit<R: Request<Response: Debug, Error: Debug> + Debug>(
        &mut self,
        node: usize,
        request: R,
        token_name: Option<&str>,
        on_response: impl FnOnce(&mut Self, Response<R>) + 'static,
    ) {
        self.log(node, format_args!("{request:?}"));
        let mut session = SimSession::default();
        session.token_name = token_name.map(Into::into);
        session.has_disk = self.process(node).has_disk;
        let response = request.run(session.clone());
        let future = Box::pin(async move {
            let response = response.await;
            Box::new(move |cluster: &mut Self| {
                let text = format!("{response:?}");
                cluster.log(node, format_args!("-> {text}"));
                cluster.add_to_trace(text.as_bytes());
                on_response(cluster, response);
            }) as Completion
        });
        self.resume_request(PendingRequest { node, session, future });
    }

    /// Runs the cluster until a request has ended. Returns `None` if the node stops first.
    pub(crate) fn request<R: Request<Response: Debug, Error: Debug> + Debug>(
        &mut self,
        node: usize,
        request: R,
    ) -> Option<Response<R>> {
        let deadline = self.now + REQUEST_DURATION_MAX;
        let (sender, receiver) = mpsc::sync_channel(1);
        self.submit(node, request, None, move |_, response| sender.send(response).expect("the client waits"));
        loop {
            match receiver.try_recv() {
                Ok(response) => return Some(response),
                Err(TryRecvError::Disconnected) => return None,
                Err(TryRecvError::Empty) => self.handle_next_event(),
            }
            assert!(self.now < deadline, "a request to n{node} does not end");
        }
    }

    /// Returns `true` if the node starts all requests without waiting, and accepts writes.
    pub(crate) fn accepts_requests(&self, node: usize) -> bool {
        let Some(process) = &self.hosts[node].process else { return false };
        let engine = process.agent.engine();
        process.agent.has_data() && !engine.is_stopped() && engine.members().is_active(engine.id())
    }

    /// Runs until a node of a new cluster accepts requests. If one of its seeds is missing, the operator ends its wait.
    pub(crate) fn await_first_start(&mut self, node: usize) {
        let started_at = self.now;
        while !self.accepts_requests(node) {
            let waited = self.now.since(started_at);
            assert!(waited < FIRST_START_MAX, "n{node} does not become ready");
            if waited > OPERATOR_DELAY && self.agent(node).engine().awaits_seed() {
                self.hosts[node].disk.has_only_waited = false;
                assert_eq!(self.request(node, AcceptDataLoss), Some(Ok(true)));
            }
            self.run(Duration::from_millis(20));
        }
    }

    pub(crate) fn has_pending_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    pub(crate) fn versions(&self, node: usize, key: &Key) -> Vec<VersionView> {
        self.agent(node).key_history(key, usize::MAX, self.engine_time(node)).versions
    }

    pub(super) fn resume_requests(&mut self) {
        for request in std::mem::take(&mut self.requests) {
            self.resume_request(request);
        }
    }

    fn resume_request(&mut self, mut request: PendingRequest) {
        let node = request.node;
        loop {
            let now = self.engine_time(node) + TICK;
            if !request.session.try_resume(self.process_mut(node), now) {
                self.schedule_timer(node);
                return self.requests.push(request);
            }
            self.now = self.now + TICK;
            self.perform_outputs(node);
            if let Poll::Ready(complete) =
                request.future.as_mut().poll(&mut Context::from_waker(Waker::noop()))
            {
                return complete(self);
            }
        }
    }
}
