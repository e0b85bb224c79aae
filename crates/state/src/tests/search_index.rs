//! Compares planned searches with scans, while objects change under old and new readers.

use proptest::{
    prelude::RngExt as _,
    test_runner::{RngAlgorithm, TestRng},
};
use quorid_directory::{
    AttributeEdit, AttributeNumber, AttributeValue, DEPARTMENT, DESCRIPTION, FAMILY_NAME,
    GIVEN_NAME, GROUP_NAME, GroupMemberEdits, HashChange, LOGIN_NAME, MAIL, ObjectId, ObjectKind,
    ObjectSelector, Operation, REAL_NAME, Revision, Schema, SearchFilter, TextDerivation, Time,
    WildcardTextPattern,
};
use quorid_storage::{RaftLogPosition, StateStoreOptions};
use tempfile::TempDir;
use uuid::Uuid;

use super::{
    NOW_MS, command, disk,
    snapshots::{chunks, load},
    store,
};
use crate::{DirectoryStore, ReadView, SearchCandidateSource, SearchPageLimits, encode_command};

/// Includes letters whose lower case is longer, depends on the position, or has a compatibility
/// form.
const SYLLABLES: [&str; 22] = [
    "an", "Na", "li", "ma", "İ", "i", "ß", "Σ", "ος", "ª", "ﬁ", "Ü", "Ян", "王", "o", "x", "ss",
    "fi", "  ", "\u{a0}", "-", "'",
];
const DOMAINS: [&str; 3] = ["example.org", "bücher.example", "xn--bcher-kva.example"];
const SEARCHED: [AttributeNumber; 8] = [
    LOGIN_NAME,
    REAL_NAME,
    GIVEN_NAME,
    FAMILY_NAME,
    MAIL,
    GROUP_NAME,
    DESCRIPTION,
    DEPARTMENT,
];
const IDS: u128 = 400;

struct Writer {
    random: TestRng,
    revision: u64,
    existing: Vec<ObjectSelector>,
}

impl Writer {
    fn new(seed: u8) -> Self {
        Self {
            random: TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]),
            revision: 0,
            existing: Vec::new(),
        }
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.random_range(0..all.len())]
    }

    fn word(&mut self, syllables_max: usize) -> String {
        let count = self.random.random_range(1..=syllables_max);
        (0..count).map(|_| self.pick(&SYLLABLES)).collect()
    }

    fn edit(&mut self, attribute: AttributeNumber) -> Option<AttributeEdit> {
        let number = self.random.random_range(0..1_000);
        let text = match attribute {
            LOGIN_NAME => format!("{}{number}", self.pick(&["ana", "lima", "ünal"])),
            MAIL => format!(
                "{}{number}@{}",
                self.pick(&["Ana", "li"]),
                self.pick(&DOMAINS)
            ),
            REAL_NAME | GROUP_NAME => format!("{} {}", self.word(3), self.word(3)),
            DESCRIPTION => self.word(number / 4 + 1),
            _ => self.word(3),
        };
        edit(attribute, &text)
    }

    fn operation(&mut self) -> Operation {
        let id = id(self.random.random_range(0..IDS));
        let is_group = id.as_bytes()[15].is_multiple_of(8);
        let (kind, target, attributes) = if is_group {
            (
                ObjectKind::Group,
                ObjectSelector::GroupId(id),
                &SEARCHED[5..7],
            )
        } else if id.as_bytes()[15] % 8 == 3 {
            (
                ObjectKind::Service,
                ObjectSelector::AccountId(id),
                &SEARCHED[..2],
            )
        } else {
            (
                ObjectKind::User,
                ObjectSelector::AccountId(id),
                &SEARCHED[..5],
            )
        };
        match self.random.random_range(0..if is_group { 20 } else { 10 }) {
            10.. => Operation::Change {
                target,
                expected_version: None,
                edits: Vec::new(),
                verifier: HashChange::Keep,
                members: Some(GroupMemberEdits {
                    add: self.members(),
                    remove: self.members(),
                }),
            },
            0 => Operation::Delete {
                target,
                expected_version: None,
            },
            1..=4 => {
                let attribute = self.pick(if is_group { attributes } else { &SEARCHED });
                change(target, self.edit(attribute))
            }
            _ => create(
                id,
                kind,
                attributes
                    .iter()
                    .filter_map(|attribute| self.edit(*attribute)),
            ),
        }
    }

    /// A few objects that existed after the last write.
    fn members(&mut self) -> Vec<ObjectSelector> {
        let count = self.random.random_range(0..12).min(self.existing.len());
        let positions = (0..count).map(|_| self.random.random_range(0..self.existing.len()));
        positions.map(|at| self.existing[at].clone()).collect()
    }

    fn write(&mut self, store: &DirectoryStore, operations: impl IntoIterator<Item = Operation>) {
        let written = store.write(|state| {
            for operation in operations {
                self.revision += 1;
                let at = RaftLogPosition {
                    term: 1,
                    index: self.revision,
                };
                state.command(at, &encode_command(&command(self.revision, operation)))?;
            }
            Ok(())
        });
        written.expect("written");
    }

    fn write_random(&mut self, store: &DirectoryStore, count: usize) {
        let operations: Vec<_> = (0..count).map(|_| self.operation()).collect();
        self.write(store, operations);
        let view = store.read().expect("a view");
        let all = view.objects(
            &SearchCandidateSource::All,
            None,
            SearchPageLimits::ALL,
            |_| Ok(true),
        );
        let selectors = all
            .expect("read")
            .0
            .into_iter()
            .map(|object| match object.kind {
                ObjectKind::Group => ObjectSelector::GroupId(object.id),
                ObjectKind::User | ObjectKind::Service => ObjectSelector::AccountId(object.id),
            });
        self.existing = selectors.collect();
    }

    fn filter(&mut self, depth: u32) -> SearchFilter {
        let attribute = self.pick(&SEARCHED);
        let revision = self.random.random_range(0..=self.revision);
        let text = match self.random.random_range(0..6) {
            0 => self
                .pick(&["ücher.", "xn--b", "ana1", "li", "@"])
                .to_owned(),
            _ => self.word(2),
        };
        match self.random.random_range(if depth == 0 { 3 } else { 0 }..14) {
            0 => SearchFilter::And(vec![self.filter(depth - 1), self.filter(depth - 1)]),
            1 => SearchFilter::Or(vec![self.filter(depth - 1), self.filter(depth - 1)]),
            2 => SearchFilter::Not(Box::new(self.filter(depth - 1))),
            3 => SearchFilter::equal(attribute, AttributeValue::Text(text)),
            4 => SearchFilter::Changed(Time(NOW_MS + revision)..=Time(u64::MAX)),
            5 => SearchFilter::Created(Time(NOW_MS + revision)..=Time(u64::MAX)),
            6 => SearchFilter::Version(Revision(revision)..=Revision(revision + 50)),
            7 => SearchFilter::Kinds(self.pick(&[ObjectKind::GROUPS, ObjectKind::SERVICES])),
            12 => SearchFilter::MemberOf {
                group: id(self.random.random_range(1..=IDS / 8) * 8 - 1),
                at_any_depth: self.pick(&[true, true, false]),
            },
            13 => SearchFilter::Ids([id(self.random.random_range(0..IDS))].into()),
            8 => SearchFilter::Or(
                SEARCHED[..7]
                    .iter()
                    .map(|attribute| contains(*attribute, &text))
                    .collect(),
            ),
            _ => {
                let other = self.word(1);
                let like = match self.random.random_range(0..8) {
                    4 => WildcardTextPattern::ldap_equality(&text),
                    5 => WildcardTextPattern::ldap_substrings(&text, &[], ""),
                    6 => WildcardTextPattern::ldap_substrings("", &[&other], &text),
                    7 if let Some(word) = WildcardTextPattern::search_words(&text).pop() => word,
                    0 => WildcardTextPattern::new(&text, &[], ""),
                    1 => WildcardTextPattern::new("", &[&other], &text),
                    2 => WildcardTextPattern::exactly(&text),
                    _ => WildcardTextPattern::new("", &[&text], ""),
                };
                let like = like.derived_by(self.pick(&[
                    TextDerivation::Unchanged,
                    TextDerivation::Unchanged,
                    TextDerivation::LastWord,
                    TextDerivation::WithoutLastWord,
                    TextDerivation::WithPrefix("an"),
                ]));
                SearchFilter::Like { attribute, like }
            }
        }
    }
}

fn id(number: u128) -> ObjectId {
    ObjectId::new(Uuid::from_u128(number + 1))
}

fn edit(attribute: AttributeNumber, text: &str) -> Option<AttributeEdit> {
    let value = Schema::builtin().by_number(attribute)?.syntax.parse(text);
    Some(AttributeEdit::set(attribute, value.ok()?))
}

fn create(
    id: ObjectId,
    kind: ObjectKind,
    edits: impl IntoIterator<Item = AttributeEdit>,
) -> Operation {
    Operation::Create {
        id,
        kind,
        edits: edits.into_iter().collect(),
        verifier: None,
        members: Vec::new(),
    }
}

fn change(target: ObjectSelector, edits: impl IntoIterator<Item = AttributeEdit>) -> Operation {
    Operation::Change {
        target,
        expected_version: None,
        edits: edits.into_iter().collect(),
        verifier: HashChange::Keep,
        members: None,
    }
}

fn contains(attribute: AttributeNumber, text: &str) -> SearchFilter {
    let like = WildcardTextPattern::new("", &[text], "");
    SearchFilter::Like { attribute, like }
}

/// A search that reads a few objects in each step.
struct Search {
    view: ReadView,
    filter: SearchFilter,
    /// The filter as the planner has rewritten it.
    planned: SearchFilter,
    source: SearchCandidateSource,
    after: Option<ObjectId>,
    found: Vec<ObjectId>,
    examined: usize,
}

impl Search {
    fn new(
        view: &ReadView,
        filter: SearchFilter,
        is_visible: &dyn Fn(AttributeNumber) -> bool,
    ) -> Self {
        let filter = filter.resolved(view).expect("read");
        let mut planned = filter.clone();
        Self {
            source: view.plan_search(&mut planned, is_visible).expect("read"),
            planned,
            view: view.clone(),
            filter,
            after: None,
            found: Vec::new(),
            examined: 0,
        }
    }

    /// Returns whether there is more.
    fn step(&mut self, objects_read: usize) -> bool {
        let limits = SearchPageLimits {
            objects_read,
            ..SearchPageLimits::ALL
        };
        let page = self
            .view
            .objects(&self.source, self.after, limits, |object| {
                self.examined += 1;
                self.planned.matches(&self.view, object)
            });
        let (found, next) = page.expect("read");
        self.found.extend(found.iter().map(|object| object.id));
        assert!(next.is_none() || next >= self.after, "no step goes back");
        self.after = next;
        next.is_some()
    }

    /// Runs the rest of the search, and compares its result with that of a scan.
    fn finish(mut self) -> Self {
        while self.step(50) {}
        self.check();
        self
    }

    fn check(&self) {
        let all = &SearchCandidateSource::All;
        let page = self
            .view
            .objects(all, None, SearchPageLimits::ALL, |object| {
                self.filter.matches(&self.view, object)
            });
        let scanned: Vec<_> = page
            .expect("read")
            .0
            .iter()
            .map(|object| object.id)
            .collect();
        assert_eq!(self.found, scanned, "{:?}", self.filter);
    }
}

#[test]
fn a_planned_search_finds_what_a_scan_finds() {
    let (mut narrowed_with_results, mut rewritten) = (0, 0);
    for seed in 0..4 {
        let folder = TempDir::new().expect("a folder");
        let mut directory = store(&folder);
        let mut writer = Writer::new(seed);
        for _ in 0..30 {
            writer.write_random(&directory, 50);
        }
        let mut running: Vec<Search> = Vec::new();
        for round in 1..=150 {
            let view = directory.read().expect("a view");
            running.push(Search::new(&view, writer.filter(2), &|_| true));
            drop(view);
            let count = writer.random.random_range(0..12);
            writer.write_random(&directory, count);
            running.retain_mut(|search| {
                let has_more = search.step(writer.random.random_range(1..40));
                if !has_more {
                    search.check();
                    let is_planned = search.source != SearchCandidateSource::All;
                    rewritten += usize::from(search.planned != search.filter);
                    if is_planned && search.examined < 100 && !search.found.is_empty() {
                        narrowed_with_results += 1;
                    }
                }
                has_more
            });
            if round % 50 == 0 {
                running.drain(..).for_each(|search| drop(search.finish()));
            }
            if round % 100 == 50 {
                // The snapshot is ahead of this server, as for one that lags behind.
                let other_folder = TempDir::new().expect("a folder");
                let other = store(&other_folder);
                copy(&directory, &other);
                writer.write_random(&other, 100);
                copy(&other, &directory);
            } else if round % 100 == 0 {
                directory.checkpoint().expect("a checkpoint");
                drop(directory);
                directory = store(&folder);
            }
        }
    }
    assert!(narrowed_with_results > 100, "{narrowed_with_results}");
    assert!(rewritten > 3, "{rewritten}");
}

#[test]
fn ldap_finds_values_that_the_stored_indexes_have_under_another_key() {
    let folder = TempDir::new().expect("a folder");
    let directory = store(&folder);
    let mut writer = Writer::new(0);
    let departments = [
        "Gross Ost",
        "Groß Ost",
        "GROSS  Ost",
        "Gross\u{a0}Ost",
        "Gross West",
        "Klein",
    ];
    let users = (0..).zip(departments).map(|(number, department)| {
        let name = format!("user{number}");
        let edits = [
            (LOGIN_NAME, &*name),
            (REAL_NAME, "Ana"),
            (DEPARTMENT, department),
        ];
        let edits = edits.map(|(attribute, text)| edit(attribute, text).expect(text));
        create(id(number), ObjectKind::User, edits)
    });
    writer.write(&directory, users);
    let search = |like| {
        let filter = SearchFilter::Like {
            attribute: DEPARTMENT,
            like,
        };
        Search::new(&directory.read().expect("a view"), filter, &|_| true).finish()
    };
    let equal = |text| search(WildcardTextPattern::ldap_equality(text));

    // The first search fills the search index, and the others use it.
    for _ in 0..2 {
        let search = equal("gross ost");
        assert_eq!(search.found, [0, 1, 2, 3].map(id));
        assert_eq!(search.examined, 4);
    }
    let by_prefix = search(WildcardTextPattern::ldap_substrings("gross o", &[], ""));
    assert_eq!((by_prefix.found.len(), by_prefix.examined), (4, 4));
    assert!(matches!(
        equal("klein").source,
        SearchCandidateSource::Indexed(_)
    ));

    let moved = change(ObjectSelector::AccountId(id(1)), edit(DEPARTMENT, "Ｋlein"));
    writer.write(&directory, [moved]);
    assert_eq!(equal("klein").found, [1, 5].map(id));
    assert_eq!(equal("gross ost").examined, 3);
}

/// Two directories differ only in an attribute that the reader may not see.
#[test]
fn no_step_of_a_search_depends_on_a_hidden_attribute() {
    for (seed, hidden) in (0..).zip([MAIL, FAMILY_NAME, DESCRIPTION]) {
        let folders = [(); 2].map(|()| TempDir::new().expect("a folder"));
        let stores = folders.each_ref().map(store);
        let mut writer = Writer::new(seed);
        for (values, store) in (10..).zip(&stores) {
            writer = Writer::new(seed);
            writer.write_random(store, 600);
            let mut other = Writer::new(values);
            let changes: Vec<_> = (0..IDS)
                .map(|number| {
                    // Addresses are unique, and no change may be refused in one directory alone.
                    let email =
                        format!("{}.{number}@example.org", other.pick(&["ana", "lima", "o"]));
                    let edit = if hidden == MAIL {
                        edit(MAIL, &email)
                    } else {
                        edit(
                            hidden,
                            &format!("{} {number}", other.word(3).replace(['ª', 'ﬁ'], "a")),
                        )
                    };
                    change(ObjectSelector::AccountId(id(number)), edit)
                })
                .collect();
            writer.write(store, changes);
        }
        for _ in 0..100 {
            let filter = writer.filter(2);
            let [one, other] = stores.each_ref().map(|store| {
                let view = store.read().expect("a view");
                let search = Search::new(&view, filter.clone(), &|attribute| attribute != hidden);
                let (mut steps, mut after) = (Vec::new(), None);
                loop {
                    let limits = SearchPageLimits {
                        objects_read: 40,
                        ..SearchPageLimits::ALL
                    };
                    let page = view.objects(&search.source, after, limits, |_| Ok(true));
                    let (candidates, next) = page.expect("read");
                    steps.push((
                        candidates
                            .iter()
                            .map(|candidate| candidate.id)
                            .collect::<Vec<_>>(),
                        next,
                    ));
                    after = next;
                    if after.is_none() {
                        return steps;
                    }
                }
            });
            assert_eq!(one, other, "{filter:?}");
        }
    }
}

#[test]
fn the_index_follows_inserts_and_removals_at_any_place() {
    const USERS: u128 = 2_500;
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    let user = |number| {
        let edits = [
            edit(LOGIN_NAME, &format!("user{number}")),
            edit(REAL_NAME, &format!("Ana {number}")),
        ];
        create(id(number), ObjectKind::User, edits.into_iter().flatten())
    };
    let check = || {
        let view = store.read().expect("a view");
        for text in ["a", "7", "77", " 12", "2499"] {
            Search::new(&view, contains(REAL_NAME, text), &|_| true).finish();
        }
    };
    writer.write(&store, (0..USERS).step_by(2).map(user));
    check();
    writer.write(&store, (1..USERS).step_by(2).map(user));
    check();
    let delete = |number| Operation::Delete {
        target: ObjectSelector::AccountId(id(number)),
        expected_version: None,
    };
    writer.write(&store, (100..1_300).map(delete));
    check();
}

fn copy(from: &DirectoryStore, to: &DirectoryStore) {
    let (chunks, totals) = chunks(from);
    to.install(load(to, &chunks, totals).expect("loaded"))
        .expect("installed");
}

/// Writes 300 users, of whom the one with the number 7 has rare names.
fn write_users(writer: &mut Writer, store: &DirectoryStore) {
    let users = (0..300).map(|number| {
        let (name, email) = if number == 7 {
            ("Ünal Yıldız", "secret")
        } else {
            ("Ana Lima", "ana")
        };
        let edits = [
            edit(LOGIN_NAME, &format!("user{number}")),
            edit(REAL_NAME, name),
            edit(MAIL, &format!("{email}{number}@example.org")),
        ];
        create(id(number), ObjectKind::User, edits.into_iter().flatten())
    });
    writer.write(store, users);
}

#[test]
fn searches_of_applications_read_only_their_matches() {
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    write_users(&mut writer, &store);
    assert_eq!(store.search_index_bytes(), 0, "nothing has needed it yet");
    let view = store.read().expect("a view");
    let parse = |text| SearchFilter::parse(Schema::builtin(), text).expect("a filter");
    for (filter, matches) in [
        (
            parse("real_name=ÜNAL* or mail=ünal* or family_name=ünal*"),
            1,
        ),
        (
            parse("login_name=user77 or mail=user77@example.org or real_name=user77"),
            1,
        ),
        (parse("real_name=nobody or department=Sales"), 0),
        (contains(REAL_NAME, "ıld"), 1),
        (contains(MAIL, "z"), 0),
        (
            SearchFilter::Changed(Time(NOW_MS + 299)..=Time(u64::MAX)),
            2,
        ),
        (SearchFilter::Version(Revision(301)..=Revision(u64::MAX)), 0),
    ] {
        let search = Search::new(&view, filter, &|_| true).finish();
        assert_eq!(
            (search.found.len(), search.examined),
            (matches, matches),
            "{:?}",
            search.filter
        );
    }
    assert!((1..300 * 160).contains(&store.search_index_bytes()));
}

#[test]
fn a_greek_name_is_found_in_any_case() {
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    let users = (0..)
        .zip(["ΚΩΣΤΑΣ ΠΑΠΑΣ", "Κωστας Παπας", "Κωστα Παπα"])
        .map(|(number, name)| {
            let edits = [
                edit(LOGIN_NAME, &format!("user{number}")),
                edit(REAL_NAME, name),
            ];
            create(id(number), ObjectKind::User, edits.into_iter().flatten())
        });
    writer.write(&store, users);
    let view = store.read().expect("a view");
    for text in ["κωστας*", "ΚΩΣΤΑΣ*", "\"κωστας παπας\"", "\"ΚΩΣΤΑΣ ΠΑΠΑΣ\""]
    {
        let filter = SearchFilter::parse(Schema::builtin(), &format!("real_name={text}"));
        let search = Search::new(&view, filter.expect("a filter"), &|_| true).finish();
        assert_eq!(search.found, [id(0), id(1)], "{text}");
    }
}

#[test]
fn candidates_do_not_depend_on_hidden_attributes() {
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    write_users(&mut writer, &store);
    let view = store.read().expect("a view");
    let examined = |attribute| {
        let search = Search::new(&view, contains(attribute, "secret"), &|attribute| {
            attribute != MAIL
        });
        search.finish().examined
    };
    assert_eq!((examined(REAL_NAME), examined(MAIL)), (0, 300));
}

#[test]
fn a_reader_that_is_too_old_for_the_index_scans() {
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    write_users(&mut writer, &store);
    let old = store.read().expect("a view");
    let search = || {
        Search::new(&old, contains(REAL_NAME, "ünal"), &|_| true)
            .finish()
            .examined
    };
    assert_eq!(search(), 1);
    let rename =
        |number, name: &str| change(ObjectSelector::AccountId(id(number)), edit(REAL_NAME, name));
    writer.write(&store, [rename(7, "Other Name")]);
    assert_eq!(search(), 1);
    for round in 0..15 {
        writer.write(
            &store,
            (8..300).map(|number| rename(number, &format!("Name {round}"))),
        );
    }
    assert_eq!(search(), 300);
}

#[test]
fn writes_leave_the_index_to_the_next_search() {
    let folder = TempDir::new().expect("a folder");
    let (store, mut writer) = (store(&folder), Writer::new(0));
    write_users(&mut writer, &store);
    let examined = |text| {
        let view = store.read().expect("a view");
        Search::new(&view, contains(REAL_NAME, text), &|_| true)
            .finish()
            .examined
    };
    let mut rename_all = |round| {
        writer.write(
            &store,
            (0..300).map(|number| {
                let name = edit(REAL_NAME, &format!("Round {round} of {number}."));
                change(ObjectSelector::AccountId(id(number)), name)
            }),
        );
    };
    assert_eq!(examined("ünal"), 1);
    let bytes = store.search_index_bytes();
    rename_all(0);
    assert_eq!(store.search_index_bytes(), bytes);
    assert_eq!((examined("0 of 299."), examined("ünal")), (1, 0));
    (1..20).for_each(&mut rename_all);
    assert_eq!(store.search_index_bytes(), 0, "an outdated index is freed");
    assert_eq!(examined("19 of 299."), 1);
}

#[test]
fn an_index_that_outgrows_its_limit_is_dropped() {
    let folder = TempDir::new().expect("a folder");
    let options = StateStoreOptions {
        cache_bytes: 2_000,
        ..StateStoreOptions::default()
    };
    let store = DirectoryStore::open(disk(&folder), options).expect("a state");
    write_users(&mut Writer::new(0), &store);
    let view = store.read().expect("a view");
    let search = || {
        Search::new(&view, contains(REAL_NAME, "ünal"), &|_| true)
            .finish()
            .examined
    };
    assert!(search() < 300, "the index was in use at first");
    assert_eq!((search(), store.search_index_bytes()), (300, 0));
}
