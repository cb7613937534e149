// Package discovery finds the nodes of a cluster and its leader by gossip (Das, Gupta and Motivala,
// "SWIM", 2002), on hashicorp/memberlist.
//
// Masters, slaves and any other program, such as a database, run a [Gossip] with the same cluster
// name and key, and join through one or a few known addresses. Each member has tags that all others
// see: its role, the address it serves, its version, and any that the program adds. The leading
// master adds its leader epoch (reign), which is how [Gossip.Detector] finds it.
//
// memberlist trusts its input, so this package decrypts and validates every message first. A message
// from another cluster, with another key, of random bytes or with a false length is dropped and
// logged at a limited rate. [Gossip.SetKeys] changes the key of a running cluster.
//
// Gossip is eventually consistent, and anyone with the key can claim anything. It therefore only
// suggests where to look. Slaves and frameworks ask the masters that it names who leads, and skip
// masters of another cluster whose gossip has merged with this one's. Certificates authenticate nodes.
//
// With Config.Serf, the gossip has the format of HashiCorp's Serf, and Serf agents can join it.
//
// # Healing a split
//
// The groups of a split gossip merge within two minutes of the repair. About every 10 s, a few
// members of each group try their --join addresses and some of the last 1,024 members that failed
// within three days. So name machines that last in --join, such as the masters. A split is the
// problem slave-gossip-split.
package discovery
