//! What a replay must know about the kernels with which earlier releases saved their runs.

/// Whether the disks of the kernel with this release string had a volatile write cache. Those of our first kernel had none.
pub fn has_write_cache(release: &str) -> bool {
    !release.ends_with("-chaos1")
}
