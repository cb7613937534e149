package message

import "github.com/meros-project/meros/offer"

// ListSlaves asks for a page of slaves.
type ListSlaves struct {
	From   uint32 // zero, or the Next of the page before
	Digest uint64 // of this page as the framework has it; zero if it has none
	// Version, with From zero, is that of the first page of the framework's last whole list.
	Version uint64
}

// SlaveList answers ListSlaves.
type SlaveList struct {
	From, Next uint32 // Next is zero on the last page
	Digest     uint64
	Slaves     []offer.ListedSlave
	Unchanged  bool   // Digest is the one that was sent, so Slaves is left out
	Refused    string // why there is no list
	// Version changes with any page. If the first page has the one that was sent, all are unchanged.
	Version uint64
}

func (*ListSlaves) Kind() Kind { return KindListSlaves }
func (*SlaveList) Kind() Kind  { return KindSlaveList }
