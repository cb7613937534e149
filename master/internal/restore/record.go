package restore

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/master/filestore"
)

const (
	placeRecordPrefix = "restores/"
	placeRecordFormat = 1
	maxPlaceRecord    = 4 << 10 // bytes

	// A record is not encrypted, and a core has a slot for each ID, so its numbers have limits.
	maxRecordedID    = 1 << 30
	maxRecordedReign = 1 << 53
)

// A placeRecord has the epoch and the ID counters from which one restore began. The next restore
// starts above them, even if the restored cluster never wrote a backup. It is a stored format.
type placeRecord struct {
	Format        int    `json:"format"`
	ClusterID     string `json:"cluster_id"`
	Backup        string `json:"backup"`
	Reign         uint64 `json:"reign"`
	NextSlave     uint64 `json:"next_slave"`
	NextFramework uint64 `json:"next_framework"`
}

func parsePlaceRecord(name string, text []byte) (placeRecord, error) {
	var record placeRecord
	doc, sealed, err := integrity.UnsealJSON(name, text)
	if err != nil {
		return record, err
	}
	if err := json.Unmarshal(doc, &record); err != nil || !sealed {
		return record, integrity.Damaged(name, "it is not JSON with a checksum")
	}
	switch {
	case record.Format != placeRecordFormat:
		return record, fmt.Errorf("%s has format %d (allowed: %d)", name, record.Format, placeRecordFormat)
	case max(record.NextSlave, record.NextFramework) > maxRecordedID || record.Reign > maxRecordedReign:
		return record, fmt.Errorf("%s has counters that are too high (allowed: IDs up to %d, an epoch up to %d)", name, maxRecordedID, uint64(maxRecordedReign))
	}
	return record, nil
}

func readPlaceRecord(ctx context.Context, place filestore.Store, key string) (placeRecord, error) {
	content, err := place.Get(ctx, key, 0)
	if err != nil {
		return placeRecord{}, err
	}
	defer content.Close()
	text, err := io.ReadAll(io.LimitReader(content, maxPlaceRecord))
	if err != nil {
		return placeRecord{}, err
	}
	return parsePlaceRecord(key, text)
}

// readRecords returns the highest epoch and counters that the place knows of. Here and in
// writeRecord a failure is only a warning: it must not keep a cluster down, and the leader reports
// IDs that collide.
func (r *restoration) readRecords(ctx context.Context) (highest placeRecord) {
	const unread = "cannot read the record of an earlier restore, so IDs that it issued may be issued again: %v"
	var keys []string
	err := r.opts.From.List(ctx, placeRecordPrefix, func(key string, _ int64) {
		if strings.HasSuffix(key, ".json") {
			keys = append(keys, key)
		}
	})
	if err != nil {
		r.warn(unread, err)
	}
	for _, key := range keys {
		switch record, err := readPlaceRecord(ctx, r.opts.From, key); {
		case err != nil:
			r.warn(unread, err)
		case record.ClusterID == r.backup.ClusterID:
			highest.Reign = max(highest.Reign, record.Reign)
			highest.NextSlave = max(highest.NextSlave, record.NextSlave)
			highest.NextFramework = max(highest.NextFramework, record.NextFramework)
		}
	}
	for _, info := range r.listing.Backups {
		if info.ClusterID == r.backup.ClusterID {
			highest.Reign = max(highest.Reign, min(info.Reign, maxRecordedReign))
		}
	}
	return highest
}

func placeRecordKey(head registry.Header) string {
	return fmt.Sprintf("%s%d.json", placeRecordPrefix, head.Reign)
}

func (r *restoration) writeRecord(ctx context.Context, head registry.Header) {
	text, err := integrity.MarshalJSON(placeRecord{Format: placeRecordFormat, ClusterID: string(head.Cluster), Backup: r.backup.ID,
		Reign: head.Reign, NextSlave: head.NextSlave, NextFramework: head.NextFramework})
	if err == nil {
		err = r.opts.From.Put(ctx, placeRecordKey(head), int64(len(text)), bytes.NewReader(text))
	}
	if err != nil {
		r.warn("cannot record this restore in %s, so a later one may issue the same IDs: %v", r.opts.From, err)
	}
}
