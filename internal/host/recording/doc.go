// Package recording keeps the events of a master's core on disk, and plays them again.
//
// The shell's loop shows a Recorder each event before the step, and the effects after it. It never waits for the disk: what is recorded
// goes through a bounded queue to a goroutine that writes. When the disk does not keep up, fails or hangs, the recording is cut: the log says
// so, the file ends with the reason, and after a while the next file begins, whose header names the gap. The master notices nothing.
//
// Files stand for themselves: each opens with the state of the core and its allocator as it lay in memory (internal/storage/memimage), so any file can be
// played without the ones before it, and the oldest are removed. The events are msgpack (internal/proto/wire). After each, or after a run of up to
// 16 messages that came at once, stands a digest of all effects so far, so that a Replay knows where its decisions are others than those recorded.
// The digest takes decisions: who is told what about which task. What a message passes on as it came, such as a task's command, stands in the event
// and is not in the digest.
//
// # What a file promises
//
// The byte of version is that of the format; another one is refused. The state can be read only by programs whose types are the same:
// Header.Build is their fingerprint, NewReplay refuses another one, and names the versions of both programs. There is no promise beyond that: a
// later build has other types as a rule, so keep the program with its recordings. One with the same types and another mind plays the file,
// and differs where it decides otherwise.
//
// # What a recording costs
//
// A message costs a copy and a checksum of the bytes in which it came, both while the processor has them at hand, and the digest of what it brings
// about. A write costs little, because it comes from huge pages and passes the page cache by, where the machine can do that. All of it is to be
// less than 3 % of the leader's processor time, which e2e/record of internal/bench measures. Memory: blocks of 8 MiB, of which four are kept (on Linux
// outside the heap, and only as far as they were used), and Config.Queue bounds those that wait; besides, up to three checkpoints. The
// beginning of a file is when the goroutine that steps the core is held up, for as long as it takes to copy the state.
//
// Checksums find damage, not malice: reading a file is bounded whatever it holds, but its checkpoint is believed to be a core's, as far as the
// core's own invariants do not object. Play recordings of your own masters.
//
// # Format
//
// A file is the magic number, one byte of version, and blocks: u32 length, u32 CRC-32 of IEEE 802.3 (both little endian) of the body, the body. The body's
// first byte is its kind:
//
//	H  the header, in JSON
//	C  a part of the checkpoint; as many follow as Header.Checkpoint bytes need
//	E  entries
//	P  nothing, so that what follows begins at a multiple of 4096 bytes
//	X  why the recording ends here
//
// An entry begins with an uvarint, its kind:
//
//	0  an event: time, uvarint length, the event, count (1), digest
//	1  a frame, which is no event yet: uvarint connection, uvarint length, principal, uvarint length, the batch of messages as it came
//	2  events that are the first messages of a frame: time, uvarint number of the frame in the file (from 0), count, digest
//	3  events that are the next messages of that frame: time, count, digest
//
// A time is a varint of nanoseconds since the one before, the first of a file since 1970; a count is one byte, a digest u32.
//
// A file without X was cut off, by a crash for one: what is whole of it counts. The digest of events whose effects never came is zero, and
// X follows.
//
// A recording grows with each task, and by at least 4 KiB for each second with any activity.
package recording
