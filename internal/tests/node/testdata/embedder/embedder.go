// Package embedder is the smallest package of a user who embeds a node.
package embedder

import (
	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
)

type P struct {
	Node     *meros.Node
	Launcher *launcher.Launcher
}
