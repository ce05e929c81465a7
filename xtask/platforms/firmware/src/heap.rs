//! An allocator with a fixed heap, which records its peak use.

use core::alloc::{GlobalAlloc, Layout};
use core::ptr::{self, NonNull};
use core::sync::atomic::{AtomicUsize, Ordering};
use linked_list_allocator::LockedHeap;

/// Half of the RAM in `memory.x`.
const HEAP_BYTES: usize = 128 * 1024;

static mut MEMORY: [u8; HEAP_BYTES] = [0; HEAP_BYTES];
static HEAP: LockedHeap = LockedHeap::empty();
static PEAK_BYTES: AtomicUsize = AtomicUsize::new(0);

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Returns the greatest number of bytes that were allocated at one time.
pub(crate) fn peak_bytes() -> usize {
    PEAK_BYTES.load(Ordering::Relaxed)
}

struct Allocator;

// SAFETY: All blocks come from `HEAP`, which meets the contract.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let mut heap = HEAP.lock();
        if heap.bottom().is_null() {
            // SAFETY: This runs once, and no other code uses `MEMORY`.
            unsafe { heap.init((&raw mut MEMORY).cast(), HEAP_BYTES) };
        }
        let block = heap.allocate_first_fit(layout);
        PEAK_BYTES.fetch_max(heap.used(), Ordering::Relaxed);
        block.map_or(ptr::null_mut(), NonNull::as_ptr)
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: The caller passes a block that `alloc` has returned for this layout.
        unsafe { HEAP.dealloc(block, layout) }
    }
}
