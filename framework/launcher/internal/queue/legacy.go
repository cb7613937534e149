package queue

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A legacyRecord is a job as earlier releases stored it. One that has ended has no Spec, and stays as
// it is until it expires. Any other is written in the present format with its next change.
type legacyRecord struct {
	Hash      []byte
	Seq       uint64
	Submitted int64
	Spec      json.RawMessage

	Attempts, Failures, Losses int
	NotBefore                  int64
	Cancelled                  bool
	Policy                     *offer.KillPolicy
	At                         []core.Placed

	Group bool
	Ends  []end
	Ended int64
}

func (q *Queue) decodeLegacy(id string, value []byte) (*record, error) {
	var old legacyRecord
	if err := json.Unmarshal(value, &old); err != nil {
		return nil, err
	}
	j := &record{id: id}
	r := &run{attempts: old.Attempts, failures: old.Failures, losses: old.Losses, notBefore: old.NotBefore,
		cancelled: old.Cancelled, policy: old.Policy, at: old.At, group: old.Group, ends: old.Ends, ended: old.Ended}
	if old.Ended != 0 {
		r.hash = old.Hash
		r.cancelled = len(r.ends) > 0 && r.decisive().State == offer.Killed.String()
	} else {
		spec, err := DecodeSpec(old.Spec)
		if err != nil {
			return nil, err
		}
		if spec.ID() != id {
			return nil, fmt.Errorf("it describes the task %.60q", spec.ID())
		}
		item, err := newItem(spec, &q.templates.encoder)
		if err != nil {
			return nil, err
		}
		j = q.newRecord(&item)
		j.secret = nil // the stored secrets are redacted
	}
	j.seq, j.submitted = old.Seq, old.Submitted
	if len(r.at) > 0 && !r.at[0].Launched.IsZero() {
		r.started = r.at[0].Launched.UnixNano()
	}
	if r.attempts > 0 || r.ended != 0 || r.cancelled {
		j.run = r
	}
	return j, nil
}

// legacyHash is legacyRecord.Hash for an item. Start and Headers are no part of a job's content.
func legacyHash(it *item) []byte {
	spec := it.redacted()
	if spec.Task != nil {
		spec.Task = new(*spec.Task)
		spec.Task.Start, spec.Task.Headers = time.Time{}, nil
	}
	sum := sha256.Sum256(sparse.Encode(&spec))
	return sum[:15]
}
