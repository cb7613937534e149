package queue

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	// signalBlockPrefix is followed by record.signalOwner, a slash and a slot. A block takes the slot
	// of the one that it replaces.
	signalBlockPrefix = Prefix + "signals/"
	signalBlockBytes  = 100 * hashedSignalBytes
	maxSignalBlocks   = 100
	// signalBlockOverhead is about what a block takes besides its hashes.
	signalBlockOverhead = entryOverhead + 64
)

// A signalBlock has the hashes of signals that a workflow has read long ago. It is written once, in the
// same commit as the first version of the record that lacks them.
type signalBlock struct {
	number int // counts the workflow's blocks from 0
	hashes []byte
	stored bool
	commit uint64 // the last commit that it was put in
}

func (b *signalBlock) code(c *coder) {
	number(c, &b.number)
	c.bytes(&b.hashes)
}

// signalOwner tells a job from earlier ones with its ID, whose blocks release 14 may have left.
func (j *record) signalOwner() string { return fmt.Sprintf("%d-%d", j.seq, j.submitted) }

func (b *signalBlock) key(owner string) string {
	return fmt.Sprintf("%s%s/%d", signalBlockPrefix, owner, b.number%maxSignalBlocks)
}

// signalBlocksSize is about the room that the blocks take, in memory and in the store.
func (r round) signalBlocksSize() int {
	return len(r.blocks) * (signalBlockBytes + signalBlockOverhead)
}

func (r *round) addSignalBlock(hashes []byte) {
	b := &signalBlock{hashes: bytes.Clone(hashes)}
	if n := len(r.blocks); n > 0 {
		b.number = r.blocks[n-1].number + 1
	}
	isReplaced := func(old *signalBlock) bool { return old.number <= b.number-maxSignalBlocks }
	r.blocks = append(slices.DeleteFunc(r.blocks, isReplaced), b)
}

// takeSignalBlocks adds the new blocks of a job to the commit that has its record.
func (j *record) takeSignalBlocks(commit uint64, add func(keyvalue.Change)) {
	for _, b := range j.round().blocks {
		if !b.stored && !j.deleting {
			b.commit = commit
			c := newWriter(signalBlockBytes + 16)
			b.code(c)
			add(keyvalue.Change{Key: b.key(j.signalOwner()), Value: c.buf})
		}
	}
}

func (j *record) signalBlocksStored(commit uint64) {
	for _, b := range j.round().blocks {
		b.stored = b.stored || b.commit == commit
	}
}

func (w *journal) deleteSignalBlocks(owner string, blocks []*signalBlock) {
	for _, b := range blocks {
		w.deletions = append(w.deletions, deletion{key: b.key(owner)})
	}
}

// loadSignalBlocks gives the jobs their blocks, and deletes those whose job is gone.
func (q *Queue) loadSignalBlocks(entries []keyvalue.Entry, jobs []*record) error {
	owners := map[string]*round{}
	for _, j := range jobs {
		if j.hasContinued() {
			owners[j.signalOwner()] = j.extras().Round
		}
	}

	for _, e := range entries {
		rest, isBlock := strings.CutPrefix(e.Key, signalBlockPrefix)
		if !isBlock {
			continue
		}
		owner, _, _ := strings.Cut(rest, "/")
		b := &signalBlock{stored: true}
		if err := decode(bytes.Clone(e.Value), b.code); err != nil {
			return damaged(e.Key, err)
		}
		if len(b.hashes) != signalBlockBytes || b.number < 0 || b.key(owner) != e.Key {
			return damaged(e.Key, errMalformed)
		}

		if r := owners[owner]; r != nil {
			r.blocks = append(r.blocks, b)
		} else {
			q.journal.deleteSignalBlocks(owner, []*signalBlock{b})
		}
	}

	for _, r := range owners {
		slices.SortFunc(r.blocks, func(a, b *signalBlock) int { return cmp.Compare(a.number, b.number) })
	}
	return nil
}
