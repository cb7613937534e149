package message

import "github.com/meros-project/meros/offer"

// ListSlaves asks for a page of slaves. A framework may send it only if Subscribed.Slaves is set.
type ListSlaves struct {
	From   uint32 // zero, or the Next of the page before
	Digest uint64 // of this page as the framework has it; zero if it has none
}

// SlaveList answers ListSlaves.
type SlaveList struct {
	From, Next uint32 // Next is zero on the last page
	Digest     uint64
	Slaves     []offer.ListedSlave
	Unchanged  bool   // Digest is the one that was sent, so Slaves is left out
	Refused    string // why there is no list
}

func (*ListSlaves) Kind() Kind { return KindListSlaves }
func (*SlaveList) Kind() Kind  { return KindSlaveList }
