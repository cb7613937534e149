//go:build unix && !linux

package supervisor

import "github.com/meros-project/meros/internal/base/proctree"

// inheritedChildren returns nothing: outside Linux, orphans go to the machine's init.
func inheritedChildren(int) []int { return nil }

func processTrees(roots []int) []proctree.ID { return scanProcessTrees(roots) }

func hasVariable(int, string) bool { return false }

func livingThread(of proctree.ID) proctree.ID { return of }
