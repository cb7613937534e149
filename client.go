package meros

import "github.com/meros-project/meros/master/client"

// NewClient returns a client of the masters that connects as the node's frameworks do, and so has
// the node's rights: to list tasks and read their output, for example. Call it once the node is
// ready, and close the client.
func NewClient(n *Node) (*client.Client, error) {
	// As a method it would make every importer compile the client's types.
	f := n.Framework("")
	cfg := client.Config{Detector: f.Detector, TLS: f.TLS, TLSDomain: f.TLSDomain, Insecure: f.Insecure, AwaitRestart: true}
	if f.Detector == nil {
		cfg.Masters = f.Masters
	}
	return client.New(cfg)
}
