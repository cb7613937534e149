// Package zookeeper provides an elector and a leader detector on a ZooKeeper ensemble.
//
//	e, err := zookeeper.New(zookeeper.Config{Address: "zk://user:secret@zk1,zk2,zk3/prod"})
//	d, err := zookeeper.NewDetector(zookeeper.DetectorConfig{Address: "zk://zk1,zk2,zk3/prod"})
//
// # Layout
//
// Candidates are ephemeral sequential nodes, and each watches only its predecessor. The log is kept
// in nodes below the path:
//
//	PATH/json.info_N             the leader, ephemeral, in the format that Mesos clients read
//	PATH/meros                   the cluster that owns the path
//	PATH/meros/candidates/c-N    the masters in the order in which they will lead, ephemeral
//	PATH/meros/masters/ID        one node for each running master, ephemeral
//	PATH/meros/term              its version rises with each leader and fences the previous one
//	PATH/meros/log/INDEX         a batch of entries, starting at this index
//	PATH/meros/snapshots/S/C     the chunks of a snapshot
//	PATH/meros/snapshot          names the current snapshot
//
// Log nodes, chunks and the record of the current snapshot have checksums. A master that finds one
// of them changed, or a gap in the log or in a snapshot, stops with [ErrDamaged].
//
// # Security
//
// Connections are in plain text unless Config.TLS is set, which needs the secureClientPort of
// ZooKeeper 3.5 or later. Masters authenticate by digest (the user and password in the address), by
// certificate, or by both. SASL (Kerberos, DIGEST-MD5) is not supported.
//
// With a digest, the nodes admit that user. With a certificate alone they have the ACL of
// PATH/meros, which admits the founder's subject or those in Config.Subjects. With neither, any
// client may change them, so a master that uses TLS refuses to create the path. Anyone may read who
// leads. [Elector.Problems] reports a path that is still open although the masters use TLS or have
// certificates.
//
// # Leadership
//
// A leader whose transactions no quorum has confirmed for two thirds of its session timeout steps down
// by its own clock, before the session can have expired. If the session is still alive when a server
// responds, it starts a new leader epoch (reign). Otherwise it opens a new session and joins the end
// of the queue. Clocks affect only who leads; writes are safe without them.
package zookeeper
