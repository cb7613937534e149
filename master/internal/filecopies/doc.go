// Package filecopies is the file store of Raft masters that share no directory or bucket.
//
// The log says which objects exist, and only their bytes travel beside it. An item maps each key to a
// copy, which is a file in each master's own directory; package copyfile has its format. The leader
// commits an item once a majority of the voters has flushed the copy. Every master fetches the
// copies that its items name, and removes the others.
//
// # Terms
//
//   - The floor is a name in the log below which no later entry names a copy. A master removes only
//     copies below the floor of the table that it compares with, so a lagging master removes nothing
//     that is still wanted, and no clock decides.
//   - A gap is a copy that the log names and that a master lacks, or has only damaged.
//   - A copy is lost if every member says that it lacks some block of it.
//   - Plain files are those of a filestore.Dir. A sole master and a restore write them. Once there
//     are several masters, whoever leads converts them into copies.
//   - The store is whole when the log has its marker: no plain files are left to wait for. Until then
//     only the master that has them can serve jobs.
//
// Each master has a [Keeper] for its directory. The leader also has a [Store].
package filecopies
