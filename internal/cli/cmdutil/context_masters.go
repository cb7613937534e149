package cmdutil

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/master/client"
)

const maxContextMasters = 16

// A masterLearner adds to a context the masters that have joined since it was saved.
type masterLearner struct {
	name, masters string // the context, and its addresses when the command began
	always        bool   // ask although the last time was within the hour
	once          sync.Once
}

// learn asks the leader through c, which verifies it. It fails silently: a later command tries again.
func (l *masterLearner) learn(c *client.Client) {
	if info, err := os.Stat(connection.ContextFilePath()); err != nil || info.Mode()&0o200 == 0 {
		return
	} else if inode, ok := osfile.InodeOf(info); ok && inode.UID != os.Geteuid() {
		return // under sudo, the user would lose the file
	}
	stamp := filepath.Join(filepath.Dir(connection.ContextFilePath()), ".masters-"+l.name)
	if info, err := os.Stat(stamp); err == nil && !l.always && time.Since(info.ModTime()).Abs() < time.Hour {
		return
	}
	if os.WriteFile(stamp, nil, 0o600) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	members, err := c.Masters(ctx)
	if err != nil || !slices.ContainsFunc(members, func(m client.Master) bool { return m.Leader }) {
		return
	}
	var addresses []string
	for _, m := range members {
		if CheckAddress("master", m.Address) == nil && !strings.ContainsAny(m.Address, `,"@`) {
			addresses = append(addresses, m.Address)
		}
	}
	known := strings.Split(l.masters, ",")
	for _, a := range known { // kept, because one may be a name or a balancer that outlives the masters
		if !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == len(known) {
		return
	}
	// The members' own addresses may be out of reach for a user of a tunnel or a balancer.
	working := answering(c, known)
	addresses = append(working, slices.DeleteFunc(addresses, func(a string) bool { return slices.Contains(working, a) })...)
	if file, err := connection.LoadContexts(); err == nil && len(working) > 0 && file.Contexts[l.name]["master"] == l.masters {
		file.Contexts[l.name]["master"] = strings.Join(addresses[:min(len(addresses), maxContextMasters)], ",")
		_ = file.Write()
	}
}

// answering returns the addresses at which a master answers.
func answering(c *client.Client, addresses []string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	found := make([]string, len(addresses))
	var wg sync.WaitGroup
	for i, a := range addresses {
		wg.Go(func() {
			if node, err := c.Node(a); err == nil && node.Do(ctx, http.MethodGet, "/health", nil, nil) == nil {
				found[i] = a
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(found, func(a string) bool { return a == "" })
}
