package slave

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// ownerFile, in a framework's directory, names its principal and its roles. Sandboxes outlive the
// slave's record of their framework, and must stay readable for their owner. Without the file they
// are readable for operators alone, so a new one is not flushed.
const ownerFile = "owner.json"

// maxOwnerRoles is how many roles an owner file lists. visibility.UnknownRole stands for all further ones.
const maxOwnerRoles = 64

type ownerRecord struct {
	Principal string `json:"principal"`
	Name      string `json:"name"`
	// Roles are those of the framework's containers on this slave. Older files have none.
	Roles []string `json:"roles,omitempty"`
}

type ownerFiles struct {
	starting sync.Map   // container -> ownerRecord, from the loop to Prepare
	mu       sync.Mutex // between writing a file and collecting it
}

// noteOwner is called for each container before it is prepared.
func (s *Slave) noteOwner(e *slavecore.Start) {
	if f := e.Framework; f.Principal != "" && !e.Recovered {
		s.callers.owners.starting.Store(e.Container, ownerRecord{f.Principal, f.Name, []string{e.Role}})
	}
}

// write creates the owner file of a container's framework in dir, or adds the container's role to it.
func (o *ownerFiles) write(container, dir string) error {
	starting, noted := o.starting.LoadAndDelete(container)
	if !noted {
		return nil
	}
	owner := starting.(ownerRecord)

	o.mu.Lock()
	defer o.mu.Unlock()
	flush := osfile.FlushNothing
	if stored, ok := readOwner(dir); ok {
		if len(stored.Roles) == 0 { // one role would pass for that of the older sandboxes too
			return nil
		}
		flush = osfile.FlushContent // or the next container would begin a file without the earlier roles
		role := owner.Roles[0]
		if len(stored.Roles) >= maxOwnerRoles {
			role = visibility.UnknownRole
		}
		if slices.Contains(stored.Roles, role) {
			return nil
		}
		owner = stored
		owner.Roles = append(owner.Roles, role)
	}
	content, err := json.Marshal(owner)
	if err != nil {
		return err
	}
	return osfile.Replace(filepath.Join(dir, ownerFile), osfile.ReplaceOptions{Flush: flush}, osfile.Content(content))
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

// objectOf returns a task as an authorizer sees it. Without a task it returns the whole framework. The
// owner is empty if it is not known.
func (s *Slave) objectOf(ctx context.Context, id offer.FrameworkID, task offer.TaskID) access.Object {
	o := access.Object{Framework: id, Task: task, Slave: s.ID()}
	dir := s.serving.Load()
	if dir == nil || offer.ValidateID("framework", string(id)) != nil {
		return o
	}
	owner, ok := readOwner(filepath.Join(*dir, "slaves", string(s.ID()), "frameworks", string(id)))
	if !ok && !access.Can(ctx, access.ExecTask, o) { // asking the core costs more
		owner = s.liveOwner(ctx, id)
	}
	if owner.Principal == "" && owner.Name == "" {
		return o
	}

	// Roles matter only to a caller of the owner's name, and most frameworks have one.
	caller, _ := access.PrincipalFrom(ctx)
	if caller.Name == owner.Principal && len(owner.Roles) != 1 {
		owner.Roles = s.rolesOf(ctx, id, task, owner.Roles)
	}
	o.Owner, o.FrameworkName, o.Role = owner.Principal, owner.Name, visibility.JoinRoles(owner.Roles)
	return o
}

// rolesOf returns a task's own role if the slave knows it, so that a framework which loses one of its
// roles keeps the sandboxes of the others. Otherwise it returns the framework's roles: those on file,
// or else those of its tasks that run or are in the history.
func (s *Slave) rolesOf(ctx context.Context, id offer.FrameworkID, task offer.TaskID, onFile []string) []string {
	if task != "" {
		if run := s.liveRun(ctx, id, task); run != nil {
			return []string{run.Role}
		}
		if roles := s.history.Roles(ctx, id, task); len(roles) > 0 {
			return roles
		}
	}
	if len(onFile) > 0 {
		return onFile
	}
	return append(s.liveOwner(ctx, id).Roles, s.history.Roles(ctx, id, "")...)
}

// liveRun returns a task that has not ended, or nil.
func (s *Slave) liveRun(ctx context.Context, framework offer.FrameworkID, id offer.TaskID) *slavecore.Run {
	run, _ := askCore(ctx, s, func(c *slavecore.Core) *slavecore.Run { return c.Live(framework, id) })
	return run
}

// liveOwner describes a framework that has tasks or executors here. For another it returns the zero value.
func (s *Slave) liveOwner(ctx context.Context, id offer.FrameworkID) ownerRecord {
	if v := s.view(ctx); v != nil {
		for _, f := range v.Frameworks {
			if f.ID == id {
				return ownerRecord{f.Principal, f.Name, withRoles(f).Roles}
			}
		}
	}
	return ownerRecord{}
}

// withRoles returns a framework with the roles of its tasks and executors. Masters tell slaves no others.
func withRoles(view slavecore.FrameworkView) offer.Framework {
	roles := map[string]bool{}
	for _, t := range view.Tasks {
		roles[t.Role] = true
	}
	for _, e := range view.Executors {
		roles[e.Role] = true
	}

	f := *view.Framework
	f.Roles = slices.Sorted(maps.Keys(roles))
	return f
}
