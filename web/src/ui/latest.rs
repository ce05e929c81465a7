//! A value that function components keep, for what is typed and then used. What `use_state` hands to a handler is the value
//! as it was painted last: whoever types and presses Enter at once would send what stood there before.

use std::{
    cell::{Ref, RefCell},
    rc::Rc,
};
use yew::prelude::*;

/// A value of a component. A change counts at once, for whatever happens next, and paints the component anew.
#[derive(Debug)]
pub struct Latest<T> {
    value: Rc<RefCell<T>>,
    repaint: UseForceUpdateHandle,
}

/// A value that is kept as long as the component is.
#[hook]
pub fn use_latest<T: 'static>(first: impl FnOnce() -> T) -> Latest<T> {
    Latest { value: use_mut_ref(first), repaint: use_force_update() }
}

impl<T> Latest<T> {
    pub fn get(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    pub fn change(&self, change: impl FnOnce(&mut T)) {
        change(&mut self.value.borrow_mut());
        self.repaint.force_update();
    }
}

impl<T> Clone for Latest<T> {
    fn clone(&self) -> Self {
        Self { value: Rc::clone(&self.value), repaint: self.repaint.clone() }
    }
}

/// Is it the value of the same component?
impl<T> PartialEq for Latest<T> {
    fn eq(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.value, &other.value)
    }
}
