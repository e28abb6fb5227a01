//! DeleteNamespace of the operator service. Renames the namespace at once, so that its name can be
//! registered again. A due item then deletes its contents: [`crate::namespace::deletion`].

use super::handler::{Handler, Source};
use crate::id::NamespaceNumber;
use crate::namespace;
use crate::nexus::endpoint;
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::{Namespace, Record, WriteSet, keys};
use crate::time::Span;
use steadfast_proto::temporal::enums::v1::NamespaceState;

/// The new name has this many characters of the namespace's id, or more if that name is taken.
const ID_CHARACTERS: usize = 5;

pub(super) struct DeleteNamespace<'a> {
    pub(super) number: &'a NamespaceNumber,
    pub(super) delay: &'a Span,
}

impl Handler for DeleteNamespace<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { number, delay } = *self;
        let Some(found) = set.namespace(*number)? else {
            return Err(Refusal::NamespaceNotFound(String::new()).into());
        };
        if found.name == namespace::SYSTEM_NAMESPACE {
            let text = "unable to delete system namespace".to_owned();
            return Err(Refusal::FailedPrecondition(text).into());
        }
        if found.is_importing() && !found.is_deleted() {
            return Err(Refusal::FailedPrecondition(found.importing_text()).into());
        }
        Ok(Reply::NamespaceDeleted {
            name: delete(set, found, *delay)?,
        })
    }
}

/// Begins the deletion, and returns the new name.
pub(crate) fn delete(
    set: &mut WriteSet<'_>,
    mut found: Namespace,
    delay: Span,
) -> Result<String, Stop> {
    let number = found.number;
    if !found.is_deleted() || !found.name.contains("-deleted-") {
        endpoint::check_not_a_target(set, number)?;
        let name = name_of_deleted(set, &found)?;
        set.delete(keys::namespace_name_key(&found.name));
        set.put(
            keys::namespace_name_key(&name),
            Record::NamespaceName(number.0),
        );
        found.name = name;
        found.state = NamespaceState::Deleted.into();
    }
    let name = found.name.clone();
    namespace::write(set, found);
    namespace::deletion::begin(set, number, set.now.after(delay));
    Ok(name)
}

fn name_of_deleted(set: &WriteSet<'_>, namespace: &Namespace) -> Result<String, Stop> {
    let (name, id) = (&namespace.name, &namespace.id);
    let ends = (ID_CHARACTERS..=id.len()).filter(|end| id.is_char_boundary(*end));
    let mut new = format!("{name}-deleted-{id}");
    for end in ends {
        new = format!("{name}-deleted-{}", &id[..end]);
        if set.get(&keys::namespace_name_key(&new))?.is_none() {
            break;
        }
    }
    Ok(new)
}
