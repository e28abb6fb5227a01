//! Verbs for callbacks: their states, and the calls that the leader makes.

use super::{Args, Script, payloads_text};
use steadfast_engine::Mutation;
use steadfast_engine::outgoing::{
    self, CallKind, CallOutcome, CallRequest, CompletionOutcome, Target,
};
use steadfast_engine::tables::{CallbackState, Record, keys};
use steadfast_proto::temporal::common::v1::callback::{Nexus, Variant};
use steadfast_proto::temporal::common::v1::{Callback, Payloads};
use steadfast_proto::temporal::failure::v1::Failure;

/// Returns the callbacks of `callback=a,b`. The names are their URLs.
pub(super) fn given(args: &Args) -> Vec<Callback> {
    let callback = |url: &str| Callback {
        variant: Some(Variant::Nexus(Nexus {
            url: url.to_owned(),
            ..Nexus::default()
        })),
        ..Callback::default()
    };
    let urls = args.get_or("callback", "");
    urls.split_terminator(',').map(callback).collect()
}

/// `callbacks [ID]`: prints the callbacks of each run of a workflow or an activity.
pub(super) fn show(script: &mut Script, args: &Args) {
    let (id, mut lines) = (args.name_or("wf"), Vec::new());
    let records = &script.world.memory.0;
    let runs = records.values().filter_map(|record| match &**record {
        Record::Run(run) => Some(&run.run),
        Record::ActivityRun(run) => Some(&run.run),
        _ => None,
    });
    for (nth, run) in (1..).zip(runs.filter(|run| run.id == id)) {
        let prefix = keys::callback_prefix(run);
        for (_, record) in records.range(prefix.clone()..keys::prefix_end(&prefix)) {
            let Record::Callback(callback) = &**record else {
                panic!("{record:?}")
            };
            let Some(Variant::Nexus(nexus)) = &callback.target.variant else {
                panic!("{callback:?}")
            };
            let state = match callback.state {
                CallbackState::BackingOff { .. } => "BackingOff".to_owned(),
                other => format!("{other:?}"),
            };
            let of = callback
                .update_id
                .iter()
                .map(|id| format!(" of update {id}"));
            let failure = callback.last_failure.iter().map(|text| format!(": {text}"));
            lines.push(format!(
                "run {nth}: {}{} {state}, {} attempts{}",
                nexus.url,
                of.collect::<String>(),
                callback.attempt,
                failure.collect::<String>()
            ));
        }
    }
    lines.iter().for_each(|line| script.say(line));
}

/// `call_back [unavailable] [refused] attempt=`: makes the calls of all scheduled callbacks, prints
/// what they report, and records their outcome.
pub(super) fn call(script: &mut Script, args: &Args) {
    let error = |message: &str, retryable| {
        let message = message.to_owned();
        let failure = Failure {
            message,
            ..Failure::default()
        }
        .into();
        CallOutcome::Error { failure, retryable }
    };
    let outcome = match args.name().as_deref() {
        Some(word) => error(word, word == "unavailable"),
        None => CallOutcome::Accepted,
    };
    let records = script.world.memory.0.values();
    let ready = records.filter_map(|record| match &**record {
        Record::ReadyCall(ready) if ready.call.kind == CallKind::Callback => Some(ready.clone()),
        _ => None,
    });
    let mut ready: Vec<_> = ready.collect();
    ready.sort_by_key(|ready| (ready.call.run.number, ready.call.subject));
    for ready in ready {
        let call = outgoing::load(&script.world.memory, &ready.call, script.world.now);
        let call = call.unwrap().expect("a ready call has an owner");
        let (Target::Url(url), CallRequest::Completion(completion)) = (call.target, call.request)
        else {
            panic!("{ready:?}")
        };
        script.say(match completion.outcome {
            CompletionOutcome::Succeeded(result) => {
                let payloads = result.into_iter().map(|result| result.0).collect();
                format!(
                    "{url}: succeeded {}",
                    payloads_text(Some(&Payloads { payloads }))
                )
                .trim_end()
                .to_owned()
            }
            CompletionOutcome::Failed(failure) => format!("{url}: failed {:?}", failure.message),
            CompletionOutcome::Canceled(failure) => {
                format!("{url}: canceled {:?}", failure.message)
            }
        });
        let attempt = args
            .get("attempt")
            .map_or(call.attempt, |it| it.parse().unwrap());
        script.apply(Mutation::RecordCallOutcome {
            ready,
            attempt,
            outcome: outcome.clone(),
        });
    }
}
