// Package backups is the stored format of a cluster's backups. Package master writes them, and
// package master/backup is the public way to read them.
//
// A place is a filestore.Store with these objects:
//
//	backups/SERIES/ID           the plain list, written last: it makes the backup exist
//	data/SERIES/ID/head.age     a Head as JSON, with the list's checksum
//	data/SERIES/ID/state.age    a snapshot of the registry
//	data/SERIES/files/NAME.age  a file or a pack of the file store
//
// A series is the backups of one cluster between two restores. They share the copies of files. A
// NAME is a keyed hash of the file's key and of the recipients, so it reveals no digest.
//
// Each .age object is an age file. Its plaintext begins with the line "LABEL SIZE", so that one
// object cannot stand in for another. The head has the list's checksum, so a reader with the private
// key notices any change. A holder of the public key can still make a whole backup of their own.
//
// Reading and writing need constant memory for content, and about 100 bytes for each file.
//
//   - info.go: what a backup says of itself; the errors; the limits.
//   - key.go: private and public keys.
//   - secrets.go: how a backup identifies the replicas' secrets.
//   - list.go: the plain list; which backup is the newest.
//   - object.go: encrypted objects; what counts as damage.
//   - write.go: when a file is copied again, or left out.
//   - place.go: what differs between a directory and a bucket.
//   - pace.go: how fast a backup is written, and how long it may stall.
//   - read.go: verifying, and restoring files.
//   - prune.go: which backups are kept.
package backups
