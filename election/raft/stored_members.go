package raft

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-msgpack/v2/codec"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// StoredMembers returns the latest configuration, committed or not, in the data directory of a
// master that is not running. It changes no file.
func StoredMembers(dir string) ([]election.Peer, error) {
	snaps, err := verifySnapshots(dir)
	if err != nil {
		return nil, err
	}
	var newest hraft.SnapshotMeta
	if len(snaps) > 0 {
		if _, err := integrity.ReadJSON(filepath.Join(snaps[0].path, snapshotMetaFile), &newest); err != nil {
			return nil, fmt.Errorf("raft: %w", err)
		}
	}
	latest, err := configurationAfter(newest, filepath.Join(dir, logFile))
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	var members []election.Peer
	for _, s := range latest.Servers {
		members = append(members, election.Peer{ID: string(s.ID), Address: string(s.Address)})
	}
	return members, nil
}

// configurationAfter returns the last configuration in raft.db that follows a snapshot, or else the
// snapshot's. The journal never holds a configuration.
func configurationAfter(snapshot hraft.SnapshotMeta, path string) (hraft.Configuration, error) {
	latest := snapshot.Configuration
	db, err := boltfile.OpenReadOnly(path, logsBucket, stableBucket)
	if err != nil {
		return latest, err
	}
	defer db.Close()
	handle := new(codec.MsgpackHandle)
	err = db.View(func(tx *boltfile.Tx) error {
		return tx.ForEach(logsBucket, func(key, value []byte) error {
			l, err := decodeStored(handle, path, key, value)
			if err == nil && l.Type == hraft.LogConfiguration && l.Index > snapshot.Index {
				latest = hraft.DecodeConfiguration(l.Data)
			}
			return err
		})
	})
	return latest, err
}
