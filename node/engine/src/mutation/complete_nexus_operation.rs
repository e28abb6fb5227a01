//! Ends an asynchronous Nexus operation with the completion that its handler sends.

use super::handler::{Handler, Source};
use super::target;
use crate::id::{QueueKey, RunRef};
use crate::nexus::call::find_by_token;
use crate::nexus::{caller, operation};
use crate::outgoing::{CallbackToken, Completion};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use crate::{quarantine, read};

pub(super) struct CompleteNexusOperation<'a> {
    pub(super) token: &'a CallbackToken,
    pub(super) completion: &'a Completion,
}

impl Handler for CompleteNexusOperation<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "A Nexus operation")?;
        let Some((run, found)) = find_by_token(set, self.token)? else {
            return Err(Refusal::NotFound("operation not found".to_owned()).into());
        };
        let namespace = crate::execution::namespace_by_number(set, run.namespace)?;
        if namespace.is_importing() {
            return Err(Refusal::FailedPrecondition(namespace.importing_text()).into());
        }
        if quarantine::contains(set, &run)? {
            let text = "the caller of the operation is quarantined".to_owned();
            return Err(Refusal::Quarantined(text).into());
        }
        caller::change(set, &run, |caller| {
            operation::complete(caller, found, self.completion)
        })?;
        Ok(Reply::Done)
    }

    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(find_by_token(tables, self.token)?.map(|(run, _)| run))
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        match self.run(tables)? {
            Some(run) => Ok(target::next_queue(read::run(tables, &run)?)),
            None => Ok(Vec::new()),
        }
    }
}
