//! The arguments of `rumormill deploy diff` and `apply`, which read a directory.

use super::client::parse_key;
use super::target::TargetNode;
use super::{duration, parse};
use clap::Args as ClapArgs;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rumormill_core::NodeId;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug, ClapArgs)]
#[command(after_help = "\
A read token is enough. The exit status is 0 if the files are equal, 4 if they differ, and 1 or 2 after an error.

Examples:
  rumormill deploy diff shop/conf ./shop")]
pub(crate) struct DeployDiffArgs {
    /// Key of the bundle
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// Directory to compare
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) directory: PathBuf,
    #[command(flatten)]
    pub(crate) packing: PackingArgs,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

#[derive(Debug, ClapArgs)]
#[command(after_help = "\
Each machine needs `rumormill sync` and a health check. The exit status is 0 on success, 1 if the deployment is refused or a canary \
fails, 2 for invalid input, 5 if the bundle was committed but --wait failed, and 6 if the files were unchanged and --wait failed. \
Interrupting the command does not stop the deployment.

Examples:
  rumormill deploy apply shop/conf ./shop --service shop --create
  rumormill deploy apply shop/conf ./shop --service shop --canaries 1,4 --wait 90% --yes")]
pub(crate) struct DeployApplyArgs {
    /// Key of the bundle
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// Directory to deploy. `.git` and the files that git ignores are omitted
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) directory: PathBuf,
    /// Service whose health decides
    #[arg(long, value_parser = parse::validated_service_name)]
    pub(crate) service: String,
    /// Label that machines report, such as a commit ID [default: the ID of --commit, or a hash of the files]
    #[arg(long)]
    pub(crate) revision: Option<String>,
    /// Size of each wave of canaries, as a count or a percentage of the eligible machines [default: 1]
    #[arg(long, value_name = "SIZES")]
    pub(crate) canaries: Option<String>,
    /// Select the canaries among the nodes with this tag
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) canary_tag: Option<String>,
    /// Do not select this node as a canary; can be repeated
    #[arg(long, value_name = "NODE", value_delimiter = ',', value_parser = |name: &str| NodeId::new(name))]
    pub(crate) without: Vec<NodeId>,
    /// How long each machine must stay healthy with the bundle [default: 30s]
    #[arg(long = "soak", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) soak_ms: Option<u64>,
    /// Ignore the health checks for this long before the soak, for a service that restarts slowly
    #[arg(long = "warm-up", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) warm_up_ms: Option<u64>,
    /// Time over which the machines after the canaries spread the starts of their trials [default: none, because machines
    /// wait for the passes of others; with --max-failures none, the soak time]
    #[arg(long = "spread", value_name = "TIME", value_parser = duration::with_unit_ms)]
    pub(crate) spread_ms: Option<u64>,
    /// Start with this many machines, admit four more for each pass, and halt once this many have failed. With `none`, all
    /// machines try the bundle
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_failure_limit)]
    pub(crate) max_failures: FailureLimit,
    /// Also run a trial when a register that a template reads changes
    #[arg(long)]
    pub(crate) try_keys: bool,
    /// After the commit, wait until this many machines have confirmed the bundle: a count, or a percentage of the
    /// inventory, including offline machines
    #[arg(long, value_name = "MACHINES", value_parser = parse_quorum)]
    pub(crate) wait: Option<Quorum>,
    /// Time limit of --wait [default: the spread, warm-up and soak times, plus 8m, plus 3m for each MB of chunks, plus
    /// ten more trials unless --max-failures is none]
    #[arg(long = "timeout", value_name = "TIME", requires = "wait", value_parser = duration::with_unit_ms)]
    pub(crate) timeout_ms: Option<u64>,
    /// Accept machines whose service has no health check
    #[arg(long)]
    pub(crate) unchecked: bool,
    /// Create the key, without canaries, if it does not exist
    #[arg(long)]
    pub(crate) create: bool,
    /// Accept canaries whose service is unhealthy, and let unhealthy machines start without a place of --max-failures. The
    /// bundle must make them healthy
    #[arg(long)]
    pub(crate) repair: bool,
    /// Commit immediately. Each machine still tests the bundle, and reverts if it fails
    #[arg(long)]
    pub(crate) no_canaries: bool,
    /// Skip the canaries and all trials, so that every machine installs the bundle immediately and keeps it
    #[arg(long)]
    pub(crate) force: bool,
    /// Deploy unchanged files as a new version, which machines try even if they have rejected the present one. While no
    /// machine has a good bundle, also skip the canaries
    #[arg(long)]
    pub(crate) retry: bool,
    /// Upload the chunks of a large bundle even if they fill the store of a member
    #[arg(long)]
    pub(crate) ignore_capacity: bool,
    /// Show the changed files and the canaries, without deploying
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) packing: PackingArgs,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

// The options that select and mark the files of a bundle.
#[derive(Debug, ClapArgs)]
pub(crate) struct PackingArgs {
    /// Read the directory from this git commit, instead of the working tree
    #[arg(long, value_name = "REF")]
    pub(crate) commit: Option<String>,
    /// Omit the files that match this pattern, in the syntax of `.gitignore`; can be repeated
    #[arg(long, value_name = "GLOB", value_parser = Glob::parse)]
    pub(crate) exclude: Vec<Glob>,
    /// Install the matching files for their owner only; can be repeated
    #[arg(long, value_name = "GLOB", value_parser = Glob::parse)]
    pub(crate) private: Vec<Glob>,
    /// Let every user of the machines read the matching files, although they are private here or in the deployed bundle; can be
    /// repeated
    #[arg(long, value_name = "GLOB", value_parser = Glob::parse)]
    pub(crate) public: Vec<Glob>,
    /// Install the matching `.j2` files unchanged, instead of rendering them; can be repeated
    #[arg(long, value_name = "GLOB", value_parser = Glob::parse)]
    pub(crate) literal: Vec<Glob>,
    /// Accept absent submodules, a sparse checkout, Git LFS pointers, filters that are not configured, and a failure of git
    #[arg(long)]
    pub(crate) allow_incomplete: bool,
}

/// A pattern for the paths within a bundle.
#[derive(Debug, Clone)]
pub(crate) struct Glob {
    pub(crate) text: String,
    matcher: Gitignore,
    /// Shared with the clones that walk the directory.
    has_matched: Arc<AtomicBool>,
}

impl Glob {
    pub(crate) fn parse(text: &str) -> Result<Self, ignore::Error> {
        // Git's syntax for a path from the top of the directory is a leading slash.
        let rule = text.strip_prefix("./").map_or_else(|| text.to_owned(), |path| format!("/{path}"));
        let matcher = GitignoreBuilder::new(".").add_line(None, &rule)?.build()?;
        if matcher.num_ignores() == 0 {
            let err = "expected a pattern; write a leading `#` or `!` as `\\#` or `\\!`".to_owned();
            return Err(ignore::Error::Glob { glob: None, err });
        }
        Ok(Self { text: text.to_owned(), matcher, has_matched: Arc::default() })
    }

    /// Returns `true` if the pattern matches a relative path, or one of its directories.
    pub(crate) fn matches(&self, path: &Path, is_directory: bool) -> bool {
        let mut directories = path.ancestors().skip(1).filter(|directory| *directory != Path::new(""));
        let is_match = self.matcher.matched(path, is_directory).is_ignore()
            || directories.any(|directory| self.matcher.matched(directory, true).is_ignore());
        self.has_matched.fetch_or(is_match, Ordering::Relaxed);
        is_match
    }

    /// Returns `true` if [`Self::matches`] has ever returned `true`.
    pub(crate) fn has_matched(&self) -> bool {
        self.has_matched.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum FailureLimit {
    Count(u32),
    Unlimited,
}

fn parse_failure_limit(text: &str) -> Result<FailureLimit, &'static str> {
    match text.parse() {
        Ok(count @ 1..) => Ok(FailureLimit::Count(count)),
        _ if text.eq_ignore_ascii_case("none") => Ok(FailureLimit::Unlimited),
        _ => Err("expected a count from 1, or none"),
    }
}

/// The machines that must confirm a bundle.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Quorum {
    Count(usize),
    Percent(usize),
}

fn parse_quorum(text: &str) -> Result<Quorum, &'static str> {
    let percent = text.strip_suffix('%');
    match percent.unwrap_or(text).parse() {
        Ok(share @ 1..=100) if percent.is_some() => Ok(Quorum::Percent(share)),
        Ok(count @ 1..) if percent.is_none() => Ok(Quorum::Count(count)),
        _ => Err("expected a count from 1, or a percentage from 1% to 100%"),
    }
}
