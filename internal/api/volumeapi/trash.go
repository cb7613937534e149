package volumeapi

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// EntryPrefix begins the ID of every entry.
const EntryPrefix = "trash-"

// A Reason says why data are in the trash.
type Reason string

const (
	Deleted       Reason = "deleted"
	Moved         Reason = "moved"
	Replaced      Reason = "replaced"
	UnknownReason Reason = "unknown"
)

// An Entry is the former content of a volume, in its slave's trash.
type Entry struct {
	ID       string            `json:"entry"`
	Volume   string            `json:"volume"`
	Owner    string            `json:"owner,omitempty"`
	Role     string            `json:"role"`
	Path     string            `json:"path"`
	Labels   map[string]string `json:"labels,omitempty"`
	Slave    offer.SlaveID     `json:"slave_id"`
	Hostname string            `json:"hostname"`
	Size     resource.Scalar   `json:"size_mib"`
	Bytes    *int64            `json:"used_bytes,omitempty"`
	Reason   Reason            `json:"reason"`
	Time     time.Time         `json:"time"`
	Copied   bool              `json:"copied,omitempty"` // it was saved, or recovered to another slave

	Host client.Slave `json:"-"`
}

func (e *Entry) String() string {
	return fmt.Sprintf("entry %s of %s (%s on %s, %s %s)", e.ID, cmp.Or(e.Owner, e.Volume, "an unknown volume"),
		UsedBytes(e.Bytes), e.Hostname, e.Reason, e.Time.Local().Format(time.DateTime))
}

// A trashLoss says that a slave may have purged entries from up to a time.
type trashLoss struct {
	hostname string
	until    time.Time
}

// A LeftVolume is the directory of a volume that its slave has left behind with a former identity.
type LeftVolume struct {
	Volume    string
	Role      string
	Directory string
	Hostname  string
}

func (l LeftVolume) String() string {
	return fmt.Sprintf("the data of %s in %s on %s", cmp.Or(OwnerOfVolume(l.Volume), l.Volume), l.Directory, l.Hostname)
}

// MayBeOf reports whether the directory has, or may have, earlier data of a volume.
func (l LeftVolume) MayBeOf(v *Volume) bool {
	owner := OwnerOfVolume(l.Volume)
	return l.Role == v.Role && (l.Volume == v.ID || owner != "" && owner == OwnerOfVolume(v.ID))
}

// AskForTrash returns the entries of all slaves, newest first, or the one with an ID. The masters know
// nothing of them.
func (sv *Survey) AskForTrash(ctx context.Context, id string) ([]*Entry, []Failure) {
	return sv.collectTrash(ctx, id, func() {})
}

func (sv *Survey) collectTrash(ctx context.Context, id string, found func()) (entries []*Entry, failures []Failure) {
	sv.LeftBehind = nil
	sv.TrashUnknown = nil
	sv.newestLoss = trashLoss{}
	for _, s := range slices.Concat(sv.Absent, sv.noAddress) {
		sv.TrashUnknown = append(sv.TrashUnknown, s.Hostname)
	}

	var mu sync.Mutex
	failures = AskSlaves(ctx, sv.Connected, func(ctx context.Context, s client.Slave) error {
		answer, err := sv.askSlave(ctx, s, url.Values{"id": {noVolume}, "trash": {id}})
		mu.Lock()
		defer mu.Unlock()
		sv.TrashHidden = sv.TrashHidden || answer.TrashHidden
		if err != nil || answer.TrashHidden {
			sv.TrashUnknown = append(sv.TrashUnknown, s.Hostname)
		}
		if until := answer.lostUntil(); until.After(sv.newestLoss.until) {
			sv.newestLoss = trashLoss{s.Hostname, until}
		}
		for _, e := range answer.Trash {
			e.Host, e.Slave, e.Hostname = s, s.ID, s.Hostname
			e.Owner = OwnerOfVolume(e.Volume)
			entries = append(entries, &e)
			if e.ID == id {
				found()
			}
		}
		for _, l := range answer.LeftBehind {
			l.Hostname = s.Hostname
			sv.LeftBehind = append(sv.LeftBehind, l)
		}
		return err
	})

	sv.markMoved(entries)
	slices.SortFunc(sv.LeftBehind, func(a, b LeftVolume) int {
		return cmp.Or(cmp.Compare(a.Hostname, b.Hostname), cmp.Compare(a.Directory, b.Directory))
	})
	slices.SortFunc(entries, func(a, b *Entry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	sv.Trash = slices.Clone(entries)
	return entries, failures
}

// FindEntry returns the entry with an ID, and waits for no other slave once it has that. The error
// matches client.ErrNotFound only if every connected slave has answered.
func (sv *Survey) FindEntry(ctx context.Context, id string) (*Entry, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	entries, failures := sv.collectTrash(ctx, id, cancel)

	i := slices.IndexFunc(entries, func(e *Entry) bool { return e.ID == id })
	switch {
	case i >= 0:
		return entries[i], nil
	case sv.TrashHidden:
		return nil, fmt.Errorf("entry %.200q: the trash is only for operators", id)
	case len(failures) > 0:
		return nil, fmt.Errorf("look for entry %.200q: %w", id, failures[0].Err)
	}
	return nil, fmt.Errorf("entry %.200q: %w in the trash of any connected slave (allowed: a whole ID)", id, client.ErrNotFound)
}

// TrashPeriod returns how long a slave will keep the data of deleted volumes if so many bytes are
// written beside them, or why it may not.
func (sv *Survey) TrashPeriod(ctx context.Context, s client.Slave, incoming int64, deleted []*Volume) (time.Duration, error) {
	ctx, cancel := silence.Limit(ctx, lookupTimeout)
	defer cancel()
	answer, err := sv.askSlave(ctx, s, url.Values{"id": {noVolume}, "missing": {""}})
	if err != nil {
		return 0, err
	}

	for _, v := range deleted {
		if v.Slave == s.ID && slices.Contains(answer.Missing, v.ID) {
			return 0, fmt.Errorf("the directory of volume %s is missing on slave %s, so the trash cannot keep it", v.ID, s.Hostname)
		}
	}

	switch {
	case answer.TrashSeconds == 0:
		return 0, fmt.Errorf("slave %s keeps no deleted data", s.Hostname)
	case answer.TrashRoom < incoming:
		return 0, fmt.Errorf("the disk of slave %s is too full to keep them", s.Hostname)
	}
	return time.Duration(answer.TrashSeconds) * time.Second, nil
}
