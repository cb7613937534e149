package slave

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// ownerFile, in a framework's directory, names its principal. Sandboxes outlive the slave's record
// of their framework, and must stay readable for their owner. Without the file they are readable
// for operators alone, so it is not synced.
const ownerFile = "owner.json"

type ownerRecord struct {
	Principal string `json:"principal"`
	Name      string `json:"name"`
}

type ownerFiles struct {
	starting sync.Map   // container -> ownerRecord, from the loop to Prepare
	mu       sync.Mutex // between writing a file and collecting it
}

// noteOwner is called for each container before it is prepared.
func (s *Slave) noteOwner(e *slavecore.Start) {
	if f := e.Framework; f.Principal != "" && !e.Recovered {
		s.callers.owners.starting.Store(e.Container, ownerRecord{f.Principal, f.Name})
	}
}

// write creates the owner file of a container's framework in dir, unless it exists.
func (o *ownerFiles) write(container, dir string) error {
	owner, noted := o.starting.LoadAndDelete(container)
	if !noted {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, ok := readOwner(dir); ok {
		return nil
	}
	content, err := json.Marshal(owner)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ownerFile), content, 0o600)
}

// removeDir removes a directory that is empty, or has nothing but an owner file.
func (o *ownerFiles) removeDir(dir string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if filepath.Base(filepath.Dir(dir)) == "frameworks" {
		if entries, _ := os.ReadDir(dir); len(entries) == 1 && entries[0].Name() == ownerFile {
			if err := os.Remove(filepath.Join(dir, ownerFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return os.Remove(dir)
}

func readOwner(dir string) (owner ownerRecord, ok bool) {
	content, err := os.ReadFile(filepath.Join(dir, ownerFile))
	return owner, err == nil && json.Unmarshal(content, &owner) == nil
}

// objectOf returns a framework as an authorizer sees it. Its owner is empty if it is not known.
func (s *Slave) objectOf(ctx context.Context, id offer.FrameworkID) access.Object {
	o := access.Object{Framework: id, Slave: s.ID()}
	dir := s.serving.Load()
	if dir == nil || offer.ValidateID("framework", string(id)) != nil {
		return o
	}
	if owner, ok := readOwner(filepath.Join(*dir, "slaves", string(s.ID()), "frameworks", string(id))); ok {
		o.Owner, o.FrameworkName = owner.Principal, owner.Name
	} else if !access.Can(ctx, access.ExecTask, o) { // asking the core costs more
		if v := s.view(ctx); v != nil {
			for _, f := range v.Frameworks {
				if f.ID == id {
					o.Owner, o.FrameworkName = f.Principal, f.Name
				}
			}
		}
	}
	return o
}
