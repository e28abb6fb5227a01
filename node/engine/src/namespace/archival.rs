//! Temporal's two states of archival. A namespace has one archive, which holds each history together
//! with its row. So the state of the history decides, and the other state only depends on it.

use crate::reply::Refusal;
use crate::rules::Rule;
use crate::tables::{Archival, Namespace, WriteSet};
use steadfast_proto::temporal::enums::v1::ArchivalState;

/// Applies the states of a request. An unspecified state stays as it is.
pub(crate) fn change(
    set: &mut WriteSet<'_>,
    namespace: &mut Namespace,
    history: ArchivalState,
    visibility: ArchivalState,
) -> Result<(), Refusal> {
    if !set.follows(Rule::Packs) {
        return Ok(());
    }
    let before = namespace.added.archival.unwrap_or_default();
    let next = |state, before| match state {
        ArchivalState::Unspecified => before,
        ArchivalState::Disabled => false,
        ArchivalState::Enabled => true,
    };
    let history = next(history, before.history);
    if !history && visibility == ArchivalState::Enabled {
        let text = "the archive keeps its list together with the histories; enable history \
                    archival too (--history-archival-state enabled)";
        return Err(Refusal::InvalidArgument(text.to_owned()));
    }
    if history || before.history {
        namespace.added.archival = Some(Archival {
            history,
            visibility: history && next(visibility, before.visibility),
        });
    }
    if before.history && !history {
        crate::packs::resume_retention(set, namespace.number);
    }
    Ok(())
}
