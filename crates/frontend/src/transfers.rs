//! Limits the calls that hold a whole file in memory: imports, applies and exports.

use parking_lot::Mutex;
use quorid_directory::ChangeAuthor;

/// Maximum number of slots for one account or admin certificate. It is below every total, so that
/// one client cannot keep the others out.
const SHARE_MAX: usize = 3;

/// Slots for calls that send or fetch a file.
///
/// Unlike the limits of the ports, the shares are not by IP address. Every client is authenticated
/// here, and CI jobs often share an address.
#[derive(Debug)]
pub struct TransferSlots {
    max: usize,
    /// The client of each slot that is taken.
    holders: Mutex<Vec<ChangeAuthor>>,
}

/// One of the [`TransferSlots`]. Dropping it frees the slot.
#[derive(Debug)]
pub struct TransferPermit<'a> {
    slots: &'a TransferSlots,
    holder: ChangeAuthor,
}

impl TransferSlots {
    /// Creates slots for `max` calls at a time.
    #[must_use]
    pub fn new(max: usize) -> Self {
        Self {
            max,
            holders: Mutex::default(),
        }
    }

    /// Takes a slot. Returns `None` if all are taken, or if the client already has its share.
    #[must_use]
    pub fn try_acquire(&self, holder: ChangeAuthor) -> Option<TransferPermit<'_>> {
        let mut holders = self.holders.lock();
        let own = holders.iter().filter(|other| **other == holder).count();
        if holders.len() >= self.max || own >= SHARE_MAX {
            return None;
        }
        holders.push(holder.clone());
        Some(TransferPermit {
            slots: self,
            holder,
        })
    }
}

impl Drop for TransferPermit<'_> {
    fn drop(&mut self) {
        let mut holders = self.slots.holders.lock();
        if let Some(position) = holders.iter().position(|other| *other == self.holder) {
            holders.swap_remove(position);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use quorid_directory::CommonName;

    use super::*;
    use crate::Frontend;

    fn take_all<'a>(slots: &'a TransferSlots, name: &str) -> Vec<TransferPermit<'a>> {
        let admin = ChangeAuthor::Admin(CommonName::from_certificate(name));
        from_fn(|| slots.try_acquire(admin.clone())).collect()
    }

    #[test]
    fn one_client_cannot_take_all_slots() {
        let slots = TransferSlots::new(Frontend::EXPORTS_MAX.min(Frontend::IMPORTS_MAX));
        let ana = take_all(&slots, "ana");
        let ben = take_all(&slots, "ben");
        assert_eq!((ana.len(), ben.len()), (3, 1));
        assert!(take_all(&slots, "cy").is_empty());
        drop(ana);
        assert_eq!(take_all(&slots, "ben").len(), 2);
        assert_eq!(take_all(&slots, "ana").len(), 3);
    }
}
