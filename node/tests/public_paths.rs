//! Checks that the crate `steadfast` exports what it has released, and nothing else.

mod recorded;
mod released_types;

use std::collections::BTreeSet;
use std::path::Path;
use syn::{ImplItem, Item, Type, UseTree, Visibility};

/// The public names in the source.
#[derive(Default)]
struct Found {
    paths: BTreeSet<String>,
    /// Types with their functions. A re-exported type brings those of the server's crate along.
    methods: BTreeSet<(String, String)>,
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn parse(file: &Path) -> Option<Vec<Item>> {
    let text = std::fs::read_to_string(file).ok()?;
    Some(syn::parse_file(&text).unwrap().items)
}

/// Returns the names that a `use` imports. A glob is `*`, which no list has.
fn names(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(path) => names(&path.tree),
        UseTree::Name(name) => vec![name.ident.to_string()],
        UseTree::Rename(name) => vec![name.rename.to_string()],
        UseTree::Glob(_) => vec!["*".to_owned()],
        UseTree::Group(group) => group.items.iter().flat_map(names).collect(),
    }
}

impl Found {
    fn in_source() -> Self {
        let (mut found, node) = (Self::default(), Path::new(env!("CARGO_MANIFEST_DIR")));
        for (folder, path) in [("src", Some("steadfast")), ("server/src", None)] {
            let folder = node.join(folder);
            found.add_module(&parse(&folder.join("lib.rs")).unwrap(), &folder, path);
        }
        found
    }

    /// `path` is `None` for a module that users cannot name.
    fn add_module(&mut self, items: &[Item], folder: &Path, path: Option<&str>) {
        for item in items {
            let (visibility, names) = match item {
                Item::Struct(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Enum(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Trait(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Type(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Const(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Static(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::ExternCrate(it) => (&it.vis, vec![it.ident.to_string()]),
                Item::Fn(it) => (&it.vis, vec![it.sig.ident.to_string()]),
                Item::Use(it) => (&it.vis, names(&it.tree)),
                Item::Mod(it) => {
                    let name = it.ident.to_string();
                    let (folder, path) = (folder.join(&name), path.filter(|_| is_public(&it.vis)));
                    let inline = it.content.as_ref().map(|(_, items)| items.clone());
                    let items = inline.or_else(|| parse(&folder.with_extension("rs")));
                    let path = path.map(|path| format!("{path}::{name}"));
                    self.add_module(&items.unwrap(), &folder, path.as_deref());
                    continue;
                }
                Item::Impl(it) => {
                    self.add_methods(it);
                    continue;
                }
                _ => continue,
            };
            if let Some(path) = path.filter(|_| is_public(visibility)) {
                let paths = names.iter().map(|name| format!("{path}::{name}"));
                self.paths.extend(paths);
            }
        }
    }

    fn add_methods(&mut self, block: &syn::ItemImpl) {
        let Type::Path(of) = &*block.self_ty else {
            return;
        };
        let of = of.path.segments.last().unwrap().ident.to_string();
        let is_hidden = |attribute: &syn::Attribute| {
            let list = attribute.meta.require_list();
            list.is_ok_and(|list| list.path.is_ident("doc") && list.tokens.to_string() == "hidden")
        };
        for item in &block.items {
            let (visibility, attributes, name) = match item {
                ImplItem::Fn(it) => (&it.vis, &it.attrs, &it.sig.ident),
                ImplItem::Const(it) => (&it.vis, &it.attrs, &it.ident),
                _ => continue,
            };
            if is_public(visibility) && !attributes.iter().any(is_hidden) {
                self.methods.insert((of.clone(), name.to_string()));
            }
        }
    }
}

fn assert_same(found: &BTreeSet<String>, recorded: &BTreeSet<String>) {
    let gone: Vec<_> = recorded.difference(found).collect();
    assert!(gone.is_empty(), "released programs use these: {gone:#?}");
    let new: Vec<_> = found.difference(recorded).collect();
    assert!(
        new.is_empty(),
        "these would become promises: {new:#?}\nMake them `pub(crate)`. If another crate needs one, \
         make it a free function of `steadfast-server`."
    );
}

#[test]
fn the_crate_has_the_released_paths_and_no_others() {
    let recorded = recorded::PATHS.iter().flat_map(|(module, names)| {
        let path = |name| format!("steadfast::{}::{name}", module.join("::"));
        names.iter().map(path)
    });
    assert_same(&Found::in_source().paths, &recorded.collect());
}

#[test]
fn the_released_types_have_the_released_methods_and_no_others() {
    let is_released = |of: &str| recorded::PATHS.iter().any(|(_, names)| names.contains(&of));
    let found = Found::in_source().methods.into_iter();
    let found = found.filter_map(|(of, name)| is_released(&of).then(|| format!("{of}::{name}")));
    let rows = recorded::METHODS.split(';');
    let recorded = rows.filter_map(|row| row.trim().split_once(':'));
    let recorded = recorded.flat_map(|(of, names)| {
        let method = move |name| format!("{of}::{name}");
        names.split_whitespace().map(method)
    });
    assert_same(&found.collect(), &recorded.collect());
}
