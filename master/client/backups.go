package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/meros-project/meros/offer"
)

// A Backup is one that the leader has written. Package master/backup reads it.
type Backup struct {
	ID         string    `json:"id"`
	Taken      time.Time `json:"taken"`
	StateBytes int64     `json:"state_bytes"`
	// Files counts the jobs' files, a pack of small ones as one. FileBytes is their size.
	Files     int64 `json:"files"`
	FileBytes int64 `json:"file_bytes"`
	// FilesError says why the backup lacks files that jobs refer to, and is empty if it lacks none.
	FilesError string `json:"files_error,omitempty"`
}

// CreateBackup has the leader write a backup to its configured place, and waits for as long as that
// takes. The backup has everything that was committed before the call.
func (c *Client) CreateBackup(ctx context.Context) (Backup, error) {
	return c.createBackup(ctx, "/backups")
}

// ReplaceMissingBackups is CreateBackup, and also ends the problem backup-missing. Call it when the
// place is the right one, and the backups that it has lost will not return.
func (c *Client) ReplaceMissingBackups(ctx context.Context) (Backup, error) {
	return c.createBackup(ctx, "/backups?forget_missing=true")
}

func (c *Client) createBackup(ctx context.Context, path string) (Backup, error) {
	var answer struct {
		Backup
		Error, Reason string
	}
	began := false
	err := c.Stream(ctx, http.MethodPost, path, nil, func(r io.Reader) error {
		began = true
		return json.NewDecoder(io.LimitReader(r, maxResponse)).Decode(&answer)
	})
	if err != nil && began {
		return Backup{}, fmt.Errorf("wait for the leader: %w; the backup may be unfinished, so repeat the command", err)
	}
	if err != nil || answer.Error == "" {
		return answer.Backup, err
	}
	rejected := &Error{Address: "the leader", Message: answer.Error}
	_ = rejected.Reason.UnmarshalText([]byte(answer.Reason)) // a newer server may have more reasons
	if rejected.Reason == offer.ReasonNotLeader {
		return Backup{}, fmt.Errorf("%w: the leader changed during the backup; try again", ErrNoLeader)
	}
	return Backup{}, rejected
}

// A BackupStatus is what the leader knows of its backups. Problems lists failures.
type BackupStatus struct {
	// Configured reports whether the leader has a place for backups.
	Configured bool `json:"configured"`
	// LastID and LastTaken are zero if there is no backup since the cluster was founded or restored.
	// While a new leader has not read the place, they are what the masters' log records.
	LastID    string    `json:"last_id,omitempty"`
	LastTaken time.Time `json:"last_taken,omitzero"`
	// CAPending means that the built-in CA has changed since the last backup.
	CAPending bool `json:"ca_pending,omitempty"`
	// Began is when the backup that is being written began, and zero if there is none. That backup has
	// dealt with FilesDone of its FilesTotal files. Both are zero until it has found them.
	Began      time.Time `json:"began,omitzero"`
	FilesDone  int       `json:"files_done,omitempty"`
	FilesTotal int       `json:"files_total,omitempty"`
}

// BackupStatus asks the leader. One of a release without backups answers with ErrNotFound.
func (c *Client) BackupStatus(ctx context.Context) (status BackupStatus, err error) {
	err = c.Do(ctx, http.MethodGet, "/backups", nil, &status)
	return status, err
}
