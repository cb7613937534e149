// Package transport moves messages between the nodes of a cluster: framed streams over any net.Conn, one port for all protocols, TLS,
// and the search for the leader among the masters' addresses.
//
// A frame is a u32 length in big endian, a u8 kind and a msgpack body; the length counts kind and body and is at most 4 MiB. A batch frame
// carries the messages of one cluster and reign that had queued when it was written, so that a thousand messages cost one system call.
//
// Conn is the stream, Mux shares one listener among protocols, Dialer opens connections to it, Network is where both get their sockets from
// (TCP, or memtransport for tests and one-process clusters). Whatever a peer sends, at whatever speed, costs only its own connection.
//
// # Finding a new leader
//
// Slaves stay connected to every master, and register with a new leader on the connection that they
// have. A slave dials again if that connection is dead, or if it reaches the master only through
// NAT.
//
// With several masters and over 100 slaves, each slave waits for a random time before it redials:
// up to 3 s with 1,000 slaves, and 30 s with 10,000. It looks for the leader at one master at a
// time, and waits up to 30 s for a TLS handshake. Once it is back, it dials no follower for 10 to
// 20 s, or up to a minute with 10,000 slaves. A master queues at most 4,096 such slaves, and
// refuses other clients after 2.5 s. Raft's connections never wait.
package transport
