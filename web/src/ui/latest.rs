//! A state hook that always exposes the current value. `use_state` gives handlers the value from the last
//! render, so typing and immediately pressing Enter would submit stale text.

use std::{
    cell::{Ref, RefCell},
    rc::Rc,
};
use yew::prelude::*;

/// Component state whose changes are visible immediately and trigger a render.
#[derive(Debug)]
pub struct Latest<T> {
    value: Rc<RefCell<T>>,
    repaint: UseForceUpdateHandle,
}

/// Creates state that lives as long as the component.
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

/// Two handles are equal if they refer to the same state. The values are not compared.
impl<T> PartialEq for Latest<T> {
    fn eq(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.value, &other.value)
    }
}
