//go:build unix && !linux

package supervisor

import "github.com/meros-project/meros/isolation/process"

// inheritedChildren returns nothing: outside Linux, orphans go to the machine's init.
func inheritedChildren(int) []int { return nil }

func processTrees(roots []int) []process.ID { return scanProcessTrees(roots) }

func hasVariable(int, string) bool { return false }

func livingThread(of process.ID) process.ID { return of }
