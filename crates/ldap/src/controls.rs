//! Controls of LDAP requests and responses (RFC 4511, 4.1.11).

use ldap3_lber::{common::TagClass, structure::StructureTag, structures::Tag};
use ldap3_proto::{
    control::LdapControl,
    proto::{LdapFilter, LdapOp, LdapResultCode},
};
use quorid_directory::Schema;

use super::{
    ber,
    entry::AttributeSelection,
    filter_limits::is_bounded,
    results::LdapError,
    sorting::{LdapSortControl, LdapSortKey},
};

/// OID of the LDAP control for simple paged results (RFC 2696).
const PAGED_RESULTS: &str = "1.2.840.113556.1.4.319";
/// OID of the LDAP control for server-side sorting (RFC 2891).
const SORT: &str = "1.2.840.113556.1.4.473";
/// OID of the control in the response to a sorted search.
const SORTED: &str = "1.2.840.113556.1.4.474";
/// OID of the LDAP assertion control: the request fails unless the entry matches a filter (RFC
/// 4528).
const ASSERTION: &str = "1.3.6.1.1.12";
/// OIDs of the LDAP pre-read and post-read controls, which return an entry before and after its
/// change (RFC 4527).
pub(super) const PRE_READ: &str = "1.3.6.1.1.13.1";
pub(super) const POST_READ: &str = "1.3.6.1.1.13.2";
/// OID of the LDAP matched values control. Its filter selects the attribute values that a search
/// returns (RFC 3876).
const MATCHED_VALUES: &str = "1.2.826.0.1.3344810.2.3";
/// OID of the LDAP password policy control, which gives the reason for a refused password
/// (draft-behera-ldap-password-policy-10).
const PASSWORD_POLICY: &str = "1.3.6.1.4.1.42.2.27.8.5.1";
/// OID of OpenLDAP's dereference control, which returns attributes of referenced entries, such as a
/// group's members.
const DEREF: &str = "1.3.6.1.4.1.4203.666.5.16";
/// OID of the LDAP control ManageDsaIT, which concerns referrals (RFC 3296). This server has no
/// referrals, so the control has no effect.
const MANAGE_DSA_IT: &str = "2.16.840.1.113730.3.4.2";
/// OID of Active Directory's control that allows adding an existing value and deleting a missing
/// one.
const PERMISSIVE_MODIFY: &str = "1.2.840.113556.1.4.1413";

/// OIDs of all LDAP controls that this server supports.
pub(super) const SUPPORTED: [&str; 10] = [
    PAGED_RESULTS,
    SORT,
    ASSERTION,
    PRE_READ,
    POST_READ,
    MATCHED_VALUES,
    PASSWORD_POLICY,
    DEREF,
    MANAGE_DSA_IT,
    PERMISSIVE_MODIFY,
];

/// Maximum number of attributes whose references an LDAP dereference control can follow.
const DEREFS_MAX: usize = 10;
/// Maximum number of conditions in an LDAP matched values control. The server checks each condition
/// for every value.
const VALUES_MAX: usize = 100;

/// Control of an LDAP request. The control's value is not decoded yet.
#[derive(Debug)]
pub(super) struct UndecodedLdapControl {
    oid: String,
    is_critical: bool,
    value: Option<Vec<u8>>,
}

/// Decoded controls of an LDAP request.
#[derive(Debug, Default)]
pub(super) struct LdapRequestControls {
    pub(super) page: Option<LdapPagedResultsControl>,
    /// Order that the sort control requests.
    pub(super) order: Option<LdapSortControl>,
    /// Filter of the LDAP assertion control. The request fails unless the entry matches this
    /// filter.
    pub(super) assertion: Option<LdapFilter>,
    /// Attributes that the LDAP pre-read control returns, with their values before the change.
    pub(super) before: Option<AttributeSelection>,
    /// Attributes that the LDAP post-read control returns, with their values after the change.
    pub(super) after: Option<AttributeSelection>,
    /// Conditions of the LDAP matched values control. A search returns an attribute value if it
    /// meets one of them.
    pub(super) values: Vec<LdapFilter>,
    pub(super) derefs: Vec<LdapDereferenceSpec>,
    /// Whether the LDAP dereference control is critical. If so, the search fails when an entry has
    /// too many references.
    pub(super) needs_derefs: bool,
    /// Whether the request has the LDAP password policy control. The response then includes the
    /// reason for a refused password.
    pub(super) password_policy: bool,
    /// Whether the request has the permissive modify control.
    pub(super) is_permissive: bool,
}

/// Client's request for one page of the results of an LDAP search.
#[derive(Debug)]
pub(super) struct LdapPagedResultsControl {
    pub(super) size: usize,
    /// Position in the search results after the previous page. Empty for the first page.
    pub(super) cookie: Vec<u8>,
}

/// Part of an LDAP dereference control: an attribute that refers to other entries, such as
/// `member`, and the attributes to return from those entries.
#[derive(Debug)]
pub(super) struct LdapDereferenceSpec {
    pub(super) attribute: String,
    pub(super) selection: AttributeSelection,
}

/// Error codes of the LDAP password policy control. Codes that would help an attacker, such as
/// "password expired", are left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PolicyError {
    AccountLocked = 1,
    NotAllowed = 3,
    OldPasswordNeeded = 4,
    TooEasy = 5,
    TooShort = 6,
}

impl UndecodedLdapControl {
    /// Parses the controls of an LDAP message. `None` if the controls are malformed.
    pub(super) fn all(controls: StructureTag) -> Option<Vec<Self>> {
        // In a message, the list of controls has the context tag 0 (RFC 4511, 4.1.1).
        if !ber::is_tagged(&controls, 0) {
            return None;
        }
        let controls = controls.expect_constructed()?.into_iter();
        controls.map(Self::read).collect()
    }

    fn read(control: StructureTag) -> Option<Self> {
        let mut parts = control.expect_constructed()?.into_iter().peekable();
        let oid = ber::text(parts.next()?)?;
        // The criticality is optional. It is recognized by the tag of a BER boolean, which is 1.
        let is_flag = |part: &StructureTag| part.class == TagClass::Universal && part.id == 1;
        let flag = parts.next_if(is_flag);
        let value = match parts.next() {
            Some(value) => Some(value.expect_primitive()?),
            None => None,
        };
        Some(Self {
            oid,
            is_critical: flag.is_some_and(ber::flag),
            value,
        })
    }

    /// Whether this server supports the LDAP control for the request type of `op`.
    #[allow(clippy::wildcard_enum_match_arm, reason = "answers have no controls")]
    fn is_supported_for(&self, op: &LdapOp) -> bool {
        let known: &[&str] = match op {
            LdapOp::SearchRequest(_) => &[
                PAGED_RESULTS,
                SORT,
                ASSERTION,
                MATCHED_VALUES,
                DEREF,
                MANAGE_DSA_IT,
            ],
            LdapOp::CompareRequest(_) => &[ASSERTION, MANAGE_DSA_IT],
            LdapOp::ModifyRequest(_) => &[
                ASSERTION,
                PRE_READ,
                POST_READ,
                PASSWORD_POLICY,
                MANAGE_DSA_IT,
                PERMISSIVE_MODIFY,
            ],
            LdapOp::ModifyDNRequest(_) => &[ASSERTION, PRE_READ, POST_READ, MANAGE_DSA_IT],
            LdapOp::AddRequest(_) => &[POST_READ, PASSWORD_POLICY, MANAGE_DSA_IT],
            LdapOp::DelRequest(_) => &[ASSERTION, PRE_READ, MANAGE_DSA_IT],
            LdapOp::BindRequest(_) => &[PASSWORD_POLICY],
            LdapOp::ExtendedRequest(_) => &[PASSWORD_POLICY, MANAGE_DSA_IT],
            _ => &[],
        };
        known.contains(&self.oid.as_str())
    }
}

impl LdapRequestControls {
    /// Decodes the controls of an LDAP request. Unsupported controls are ignored, or refused if
    /// they are critical.
    pub(super) fn new(
        schema: &Schema,
        op: &LdapOp,
        controls: &[UndecodedLdapControl],
    ) -> Result<Self, LdapError> {
        let mut request_controls = Self::default();
        for control in controls {
            if control.is_supported_for(op) {
                let decoded = request_controls.decode(schema, control);
                decoded.ok_or_else(|| {
                    let why = format!("the value of the control {} is malformed", control.oid);
                    LdapError::new(LdapResultCode::ProtocolError, why)
                })?;
            } else if control.is_critical {
                let oid = &control.oid;
                let why = format!("the critical control {oid} is not supported for this request");
                let code = LdapResultCode::UnavailableCriticalExtension;
                return Err(LdapError::new(code, why));
            }
        }
        if !request_controls.is_within_limits() {
            let why = "a request control has too many conditions or attributes";
            return Err(LdapError::new(LdapResultCode::AdminLimitExceeded, why));
        }
        Ok(request_controls)
    }

    /// Whether the controls stay within the limits for conditions and attributes.
    fn is_within_limits(&self) -> bool {
        let of_derefs = self.derefs.iter().map(|deref| &deref.selection);
        let mut selections = of_derefs.chain(&self.before).chain(&self.after);
        let mut filters = self.assertion.iter().chain(&self.values);
        self.values.len() <= VALUES_MAX
            && self.derefs.len() <= DEREFS_MAX
            && selections.all(AttributeSelection::is_bounded)
            && filters.all(is_bounded)
    }

    /// Decodes the value of one LDAP control into its field. `None` if the value is missing or
    /// invalid.
    fn decode(&mut self, schema: &Schema, control: &UndecodedLdapControl) -> Option<()> {
        // A missing value and an invalid one matter only to the controls that need a value.
        let value = control.value.as_deref().and_then(ber::read);
        match control.oid.as_str() {
            MANAGE_DSA_IT => {}
            PERMISSIVE_MODIFY => self.is_permissive = true,
            PASSWORD_POLICY => self.password_policy = true,
            PAGED_RESULTS => {
                let [size, cookie] = value?.expect_constructed()?.try_into().ok()?;
                self.page = Some(LdapPagedResultsControl {
                    size: ber::number(size)?,
                    cookie: cookie.expect_primitive()?,
                });
            }
            SORT => {
                let keys = value?.expect_constructed()?.into_iter();
                let keys = keys.map(LdapSortKey::read);
                self.order = Some(LdapSortControl {
                    keys: keys.collect::<Option<_>>()?,
                    is_critical: control.is_critical,
                });
            }
            ASSERTION => {
                let mut filter = value?;
                // A condition whose value is not UTF-8 is undefined, not malformed.
                ber::undefine_binary_conditions(&mut filter);
                self.assertion = Some(LdapFilter::try_from(filter).ok()?);
            }
            PRE_READ => self.before = Some(AttributeSelection::new(schema, &ber::texts(value?)?)),
            POST_READ => self.after = Some(AttributeSelection::new(schema, &ber::texts(value?)?)),
            MATCHED_VALUES => {
                let filters = value?.expect_constructed()?.into_iter();
                let filters = filters.map(LdapFilter::try_from);
                self.values = filters.collect::<Result<_, _>>().ok()?;
            }
            DEREF => {
                let specs = value?.expect_constructed()?.into_iter();
                let derefs = specs.map(|spec| LdapDereferenceSpec::read(schema, spec));
                self.derefs = derefs.collect::<Option<_>>()?;
                self.needs_derefs = control.is_critical;
            }
            _ => return None,
        }
        Some(())
    }
}

impl LdapDereferenceSpec {
    fn read(schema: &Schema, value: StructureTag) -> Option<Self> {
        let [attribute, selection] = value.expect_constructed()?.try_into().ok()?;
        Some(Self {
            attribute: ber::text(attribute)?,
            selection: AttributeSelection::new(schema, &ber::texts(selection)?),
        })
    }
}

pub(super) fn response_control(oid: &str, value: Tag) -> LdapControl {
    raw_response(oid, ber::to_bytes(value))
}

fn raw_response(oid: &str, value: Vec<u8>) -> LdapControl {
    LdapControl::Unknown {
        oid: oid.to_owned(),
        criticality: false,
        value: Some(value),
    }
}

/// Creates the LDAP response control for paged results. An empty cookie tells the client that no
/// page follows.
pub(super) fn next_page(cookie: Vec<u8>) -> LdapControl {
    // In the response control for paged results, the size field is an optional estimate of the
    // number of entries. 0 means that there is no estimate.
    LdapControl::SimplePagedResults { size: 0, cookie }
}

/// Creates the LDAP response control for sorting, with a result code and, after a failure, the
/// attribute that caused it.
pub(super) fn sort_response(code: LdapResultCode, attribute: Option<&str>) -> LdapControl {
    let attribute = attribute.map(|name| ber::tagged(0, ber::octets(name)));
    let code = ber::enumerated(code as i64);
    let parts = [code].into_iter().chain(attribute).collect();
    response_control(SORTED, ber::sequence(parts))
}

/// Creates the LDAP response control for dereferencing. `values` holds the encoded attributes of
/// the referenced entries.
pub(super) fn deref_response(values: &[Vec<u8>]) -> LdapControl {
    let values = values.concat();
    let length = u32::try_from(values.len()).expect("they are bounded");
    let header = ber::encode_header(ber::SEQUENCE, length);
    raw_response(DEREF, [&header[..], &values].concat())
}

/// Creates the LDAP response control for password policy. `error` is the reason for a refused
/// password.
pub(super) fn password_policy(error: Option<PolicyError>) -> LdapControl {
    let error = error.map(|error| ber::tagged(1, ber::enumerated(error as i64)));
    response_control(PASSWORD_POLICY, ber::sequence(error.into_iter().collect()))
}
