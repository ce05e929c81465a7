//! The limits of service instances, which both their validation and its error messages use.

/// Maximum number of instances of one member.
pub const INSTANCES_MAX: usize = 1_024;

/// Maximum size of one instance, in bytes.
pub const INSTANCE_BYTES_MAX: usize = 16 * 1024;

/// Maximum total size of one member's instances, in bytes. They are sent to a joining node in one frame.
pub const INSTANCES_BYTES_MAX: usize = 1024 * 1024;

/// Maximum number of labels of one instance.
pub const LABELS_MAX: usize = 128;

/// Maximum length of a label, in bytes. A Traefik rule that lists many hosts needs several hundred.
pub const LABEL_BYTES_MAX: usize = 1_024;

/// Maximum number of tags of one instance. This limit and the next two are Consul's limits for `Meta`.
pub const INSTANCE_TAGS_MAX: usize = 64;

/// Maximum length of the name of an instance's tag, in bytes.
pub const TAG_NAME_BYTES_MAX: usize = 128;

/// Maximum length of the value of an instance's tag, in bytes.
pub const TAG_VALUE_BYTES_MAX: usize = 512;
