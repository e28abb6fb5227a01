//! Random changes of API keys and of the file of dynamic configuration.

use crate::model::walk::Walk;
use steadfast_engine::Mutation;
use steadfast_engine::time::Span;

/// Keys with values that the walk can bear.
const VALUES: [(&str, &str); 5] = [
    ("limit.historySize.suggestContinueAsNew", "2000"),
    (
        "history.defaultActivityRetryPolicy",
        r#"{"MaximumAttempts": 5}"#,
    ),
    (
        "history.defaultWorkflowRetryPolicy",
        r#"{"BackoffCoefficient": 1.5}"#,
    ),
    ("matching.backlogNegligibleAge", r#""1d""#),
    ("frontend.namespaceRPS", "10"),
];

impl Walk {
    pub(crate) fn key_or_file(&mut self) -> Mutation {
        let id = format!("key-{}", self.draw(3));
        match self.draw(3) {
            0 => Mutation::CreateApiKey {
                id,
                secret_hash: [u8::from(self.chance(10)); 32],
                owner: "operator".into(),
                roles: vec!["default:writer".into()],
                lifetime: self.chance(50).then(|| Span::seconds(10)),
            },
            1 => Mutation::RevokeApiKey { id },
            _ => {
                let mut values = Vec::new();
                for (key, value) in VALUES {
                    let namespace =
                        ["", "default", "other"][usize::try_from(self.draw(3)).unwrap()];
                    let constraints = format!(r#"{{"namespace":"{namespace}"}}"#);
                    let json = format!(r#"[{{"value":{value},"constraints":{constraints}}}]"#);
                    values.extend(self.chance(50).then(|| (key.to_owned(), json)));
                }
                Mutation::LoadConfigFile { values }
            }
        }
    }
}
