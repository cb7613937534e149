// Package volumes lists, saves, restores, moves, recovers and deletes persistent volumes. The command
// meros volumes is built on it, so a program gets the same safeguards and needs the same rights.
//
// # Holds
//
// A call that needs a volume to itself takes a hold: Marathon or the volume's controller stops the
// instance, and starts it again when the call returns. If the program dies, the hold expires within
// 30 seconds. Other frameworks have no holds, so their volumes can change only while no task has them.
//
// # Failures
//
// The client stores nothing. After any interruption, a volume has its old data or all of the new.
// Repeat the call to finish the work; each method says what a repeat needs. Calls do not wait out a
// long failover, and only the context limits the time that an instance takes to stop,
// or a copy to end.
//
// A server's refusal unwraps to a [*client.Error]. Its Status is 504 if a change may have been made.
// An ID that does not exist matches [client.ErrNotFound], and one that exists twice is a
// [*client.AmbiguousError]. If the volume's framework is disconnected, the error matches
// [client.ErrNoLeader].
package volumes
