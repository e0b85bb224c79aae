//! A file that can record its writes and syncs in memory, and do them later in the same order.
//!
//! `redb` has one writer, and a synced commit holds it until the disk has finished. During a
//! checkpoint, this file only records what the commit asks for, so the next batch of changes can
//! begin at once. Another thread then does the recorded work. Later writes queue up behind it,
//! because they may reuse blocks of the previous checkpoint. So the disk goes through the same
//! states as without the queue.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use super::{
    checked_file::BLOCK,
    planted::{PlantedStorageBug, is_planted},
    state_file::RandomAccessStateFile,
};

/// Maximum number of blocks in a *slice*, the part of a queued write between two syncs. A sync of
/// the Raft log waits for the earlier writes to the same disk, so a checkpoint writes little at a
/// time.
const SLICE_BLOCKS: usize = 128;

/// A file of whole blocks whose writes can be deferred. Clones share the file.
#[derive(Debug, Clone)]
pub(crate) struct WriteBehindFile(Arc<SharedFile>);

#[derive(Debug)]
struct SharedFile {
    file: Box<dyn RandomAccessStateFile>,
    queue: RwLock<OperationQueue>,
    /// Lock for the one thread that does the queued operations.
    draining: Mutex<()>,
    steps_done: AtomicU64,
}

#[derive(Debug, Default)]
struct OperationQueue {
    /// Operations that the file has not completed yet, the oldest first.
    operations: VecDeque<FileOperation>,
    is_deferring: bool,
    /// The error of a queued operation. Nothing is written after it.
    error: Option<io::Error>,
}

#[derive(Debug)]
enum FileOperation {
    /// Blocks by their offsets. They may be written in any order.
    ///
    /// Not `Arc<[u8]>`: that would have the same allocation size as a cached page, so the allocator
    /// would interleave the two and could return little memory to the system.
    Write(BTreeMap<u64, Bytes>),
    /// A change of the size, with the size before it.
    Resize {
        from: u64,
        to: u64,
    },
    Sync,
}

enum Progress {
    StepDone,
    QueueEmpty,
}

impl WriteBehindFile {
    pub(crate) fn new(file: Box<dyn RandomAccessStateFile>) -> Self {
        Self(Arc::new(SharedFile {
            file,
            queue: RwLock::default(),
            draining: Mutex::new(()),
            steps_done: AtomicU64::new(0),
        }))
    }

    /// Runs `work` and only queues its operations on this file. From then until
    /// [`drain`](Self::drain) has returned, a sync orders writes, but does not make them durable.
    pub(crate) fn defer<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.queue.write().is_deferring = true;
        let result = work();
        self.0.queue.write().is_deferring = false;
        result
    }

    /// Does all queued operations, including those that are queued meanwhile.
    pub(crate) fn drain(&self) -> io::Result<()> {
        let _draining = self.0.draining.lock();
        loop {
            match self.do_next() {
                Ok(Progress::StepDone) => {
                    self.0.steps_done.fetch_add(1, Ordering::Relaxed);
                }
                Ok(Progress::QueueEmpty) => return Ok(()),
                Err(error) => {
                    let mut queue = self.0.queue.write();
                    queue.error.get_or_insert(clone_error(&error));
                    return Err(error);
                }
            }
        }
    }

    /// Number of queued operations, and slices of them, that the disk has finished.
    pub(crate) fn steps_done(&self) -> u64 {
        self.0.steps_done.load(Ordering::Relaxed)
    }

    /// Size of the blocks that wait for the disk, in bytes. It is 0 after an error, because nothing
    /// is written then.
    pub(crate) fn queued_bytes(&self) -> usize {
        let queue = self.0.queue.read();
        let bytes = |operation: &FileOperation| match operation {
            FileOperation::Write(blocks) if queue.error.is_none() => blocks.len() * BLOCK,
            FileOperation::Write(_) | FileOperation::Resize { .. } | FileOperation::Sync => 0,
        };
        queue.operations.iter().map(bytes).sum()
    }

    /// Does the first queued operation, or a slice of it. An operation stays in the queue while it
    /// is done, so that readers find its blocks and writers queue up behind it.
    fn do_next(&self) -> io::Result<Progress> {
        let SharedFile { file, queue, .. } = &*self.0;
        let locked_queue = queue.read();
        locked_queue.check()?;
        match locked_queue.operations.front() {
            None => return Ok(Progress::QueueEmpty),
            Some(FileOperation::Write(blocks)) => {
                let slice = blocks.iter().take(SLICE_BLOCKS);
                let slice: Vec<_> = slice.map(|(at, block)| (*at, block.clone())).collect();
                let has_later_operations = locked_queue.operations.len() > 1;
                let has_more_slices = blocks.len() > slice.len();
                drop(locked_queue);
                self.write_slice(&slice)?;
                // Consecutive writes are merged, so the next operation is a sync or a resize. Sync
                // between slices, so that a later sync has little left to write.
                if has_more_slices && has_later_operations {
                    file.sync_data()?;
                }
                return Ok(Progress::StepDone);
            }
            Some(&FileOperation::Resize { to, .. }) => {
                drop(locked_queue);
                file.set_size(to)?;
            }
            Some(FileOperation::Sync) => {
                drop(locked_queue);
                file.sync_data()?;
            }
        }
        queue.write().operations.pop_front();
        Ok(Progress::StepDone)
    }

    /// Writes blocks of the first operation, in the order of their offsets, and dequeues them.
    fn write_slice(&self, slice: &[(u64, Bytes)]) -> io::Result<()> {
        // Adjacent blocks are written with one call.
        for run in slice.chunk_by(|(at, _), (next_at, _)| *at + BLOCK as u64 == *next_at) {
            let (offset, _) = run[0];
            let blocks: Vec<&[u8]> = run.iter().map(|(_, block)| &**block).collect();
            self.0.file.write(offset, &blocks.concat())?;
        }
        self.0.queue.write().remove_written(slice);
        Ok(())
    }

    /// Runs `add` on the queue if operations are being queued, and `direct` on the file otherwise.
    fn queue_or(
        &self,
        add: impl FnOnce(&mut OperationQueue) -> io::Result<()>,
        direct: impl FnOnce(&dyn RandomAccessStateFile) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut queue = self.0.queue.write();
        queue.check()?;
        // While operations are queued, new ones must queue up behind them. Only a deliberate bug of
        // the simulation lets them overtake.
        let may_overtake = is_planted(PlantedStorageBug::WriteOvertakesCheckpoint);
        let must_wait = !queue.operations.is_empty() && !may_overtake;
        if queue.is_deferring || must_wait {
            return add(&mut queue);
        }
        drop(queue);
        direct(&*self.0.file)
    }
}

impl OperationQueue {
    /// Fails if a queued operation has failed earlier.
    fn check(&self) -> io::Result<()> {
        self.error
            .as_ref()
            .map_or(Ok(()), |error| Err(clone_error(error)))
    }

    fn add_blocks(&mut self, offset: u64, data: &[u8]) {
        let new = offsets(offset).zip(data.chunks(BLOCK).map(Bytes::copy_from_slice));
        match self.operations.back_mut() {
            Some(FileOperation::Write(blocks)) => blocks.extend(new),
            Some(_) | None => self
                .operations
                .push_back(FileOperation::Write(new.collect())),
        }
    }

    /// Removes blocks from the first operation, unless they were replaced while they were written.
    fn remove_written(&mut self, written: &[(u64, Bytes)]) {
        let Some(FileOperation::Write(blocks)) = self.operations.front_mut() else {
            return;
        };
        // `written` has clones of the queued blocks, which share their memory. So another pointer
        // means that the block was replaced.
        for (offset, block) in written {
            if blocks
                .get(offset)
                .is_some_and(|queued| queued.as_ptr() == block.as_ptr())
            {
                blocks.remove(offset);
            }
        }
        if blocks.is_empty() {
            self.operations.pop_front();
        }
    }

    /// The size of the file after all queued operations, if one of them changes it.
    fn size(&self) -> Option<u64> {
        let mut newest_first = self.operations.iter().rev();
        newest_first.find_map(|operation| match operation {
            FileOperation::Resize { to, .. } => Some(*to),
            FileOperation::Write(_) | FileOperation::Sync => None,
        })
    }

    /// The content of a block after all queued operations, if one of them changes it.
    fn block(&self, offset: u64) -> Option<&[u8]> {
        let mut newest_first = self.operations.iter().rev();
        newest_first.find_map(|operation| match operation {
            FileOperation::Write(blocks) => blocks.get(&offset).map(|block| &**block),
            FileOperation::Resize { from, to } => {
                // A block beyond the smaller size was cut off or newly added, so it reads as zeros.
                (offset >= *from.min(to)).then_some(&[0; BLOCK][..])
            }
            FileOperation::Sync => None,
        })
    }
}

impl RandomAccessStateFile for WriteBehindFile {
    fn size(&self) -> io::Result<u64> {
        let queue = self.0.queue.read();
        queue.size().map_or_else(|| self.0.file.size(), Ok)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        assert_whole_blocks(offset, out);
        if self.0.queue.read().operations.is_empty() {
            return self.0.file.read(offset, out);
        }
        for (offset, out) in offsets(offset).zip(out.chunks_mut(BLOCK)) {
            let queue = self.0.queue.read();
            if let Some(block) = queue.block(offset) {
                out.copy_from_slice(block);
                continue;
            }
            // Release the lock first, so that writers do not wait for this read of the disk.
            drop(queue);
            self.0.file.read(offset, out)?;
        }
        Ok(())
    }

    fn set_size(&self, to: u64) -> io::Result<()> {
        let add = |queue: &mut OperationQueue| {
            let from = queue.size().map_or_else(|| self.0.file.size(), Ok)?;
            let resize = FileOperation::Resize { from, to };
            queue.operations.push_back(resize);
            Ok(())
        };
        self.queue_or(add, |file| file.set_size(to))
    }

    fn sync_data(&self) -> io::Result<()> {
        let add = |queue: &mut OperationQueue| {
            queue.operations.push_back(FileOperation::Sync);
            Ok(())
        };
        self.queue_or(add, |file| file.sync_data())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        assert_whole_blocks(offset, data);
        let add = |queue: &mut OperationQueue| {
            queue.add_blocks(offset, data);
            Ok(())
        };
        self.queue_or(add, |file| file.write(offset, data))
    }

    fn close(&self) -> io::Result<()> {
        let drained = self.drain();
        self.0.file.close().and(drained)
    }
}

/// Offsets of consecutive blocks.
fn offsets(first: u64) -> impl Iterator<Item = u64> {
    (first..).step_by(BLOCK)
}

fn assert_whole_blocks(offset: u64, bytes: &[u8]) {
    assert!(offset.is_multiple_of(BLOCK as u64) && bytes.len().is_multiple_of(BLOCK));
}

fn clone_error(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checked_file::tests::InMemoryTestStateFile;

    fn put(file: &WriteBehindFile, block: usize, byte: u8) {
        let offset = (block * BLOCK) as u64;
        file.write(offset, &[byte; BLOCK]).expect("written");
    }

    fn resize(file: &WriteBehindFile, blocks: usize) {
        file.set_size((blocks * BLOCK) as u64).expect("resized");
    }

    /// The first byte of each block.
    fn blocks(content: &[u8]) -> Vec<u8> {
        content.iter().step_by(BLOCK).copied().collect()
    }

    fn read(file: &impl RandomAccessStateFile) -> Vec<u8> {
        let mut content = vec![0; file.size().expect("a size") as usize];
        file.read(0, &mut content).expect("read");
        blocks(&content)
    }

    #[test]
    fn readers_see_queued_operations_and_the_disk_gets_them_in_order() {
        let disk = InMemoryTestStateFile::from_bytes(vec![9; 3 * BLOCK]);
        let file = WriteBehindFile::new(Box::new(disk.clone()));
        file.defer(|| {
            put(&file, 1, 1);
            file.sync_data().expect("queued");
            put(&file, 0, 2);
            file.sync_data().expect("queued");
        });
        put(&file, 1, 3);
        resize(&file, 2);
        resize(&file, 4);
        put(&file, 3, 4);
        assert_eq!((read(&file), read(&disk)), (vec![2, 3, 0, 4], vec![9; 3]));
        assert_eq!(file.queued_bytes(), 4 * BLOCK);

        file.drain().expect("drained");
        let synced: Vec<_> = disk
            .synced()
            .iter()
            .map(|content| blocks(content))
            .collect();
        assert_eq!(synced, [[9, 1, 9], [2, 1, 9]]);
        put(&file, 2, 5);
        assert_eq!(read(&disk), [2, 3, 5, 4]);
    }

    #[test]
    fn many_blocks_are_synced_in_slices() {
        let disk = InMemoryTestStateFile::from_bytes(vec![0; 3 * SLICE_BLOCKS * BLOCK]);
        let file = WriteBehindFile::new(Box::new(disk.clone()));
        file.defer(|| {
            (0..3 * SLICE_BLOCKS).for_each(|block| put(&file, block, 1));
            file.sync_data().expect("queued");
        });
        file.drain().expect("drained");
        let written = |content: &Vec<u8>| content.iter().filter(|byte| **byte == 1).count() / BLOCK;
        let synced: Vec<_> = disk.synced().iter().map(written).collect();
        assert_eq!(synced, [1, 2, 3].map(|slices| slices * SLICE_BLOCKS));
        assert_eq!(file.steps_done(), 4, "each slice and the sync are progress");
    }

    #[test]
    fn after_a_failed_operation_nothing_is_written() {
        let disk = InMemoryTestStateFile::from_bytes(vec![0; BLOCK]);
        let file = WriteBehindFile::new(Box::new(disk.clone()));
        file.defer(|| {
            // This file refuses writes beyond its end.
            put(&file, 1, 1);
            file.sync_data().expect("queued");
            put(&file, 0, 1);
        });
        assert!(file.drain().is_err() && file.drain().is_err());
        assert!(file.write(0, &[2; BLOCK]).is_err());
        assert_eq!((read(&disk), disk.synced().len()), (vec![0], 0));
    }
}
