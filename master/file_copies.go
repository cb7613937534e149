package master

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/internal/filecopies"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// memberLevelsKind has one item with an empty key: a JSON object with each master's feature level, by
// ID. An elector forgets the levels at a restart, and the first upload must not wait for a master
// that is down.
const memberLevelsKind = "member-levels"

// storesVoters reports whether an elector lists its voters even while they are down, which copies of
// files need. ZooKeeper's lists the running masters, so one alone would be a majority.
func storesVoters(e election.Elector) bool {
	_, stores := e.(election.NonVoters)
	return stores
}

func (m *Master) initFileCopies() {
	if !storesVoters(m.cfg.Election) || m.cfg.LocalFiles == "" {
		return
	}
	m.files.peers = m.peerClient(filecopies.MaxPushes)
	m.files.copies = filecopies.New(filecopies.Env{
		Dir:        m.cfg.LocalFiles,
		Shared:     m.cfg.Files,
		MaxObjects: registry.MaxItemsOfKind,
		Address:    m.address,
		Cluster:    func() string { return string(m.fsm.view().ClusterID()) },
		Items:      m.items.Current,
		Enabled:    m.hasCopiesLevel,
		Members:    m.Members,
		Transport:  m.files.peers.Transport,
		Space:      osfile.Space,
		Log:        m.log,
	})
}

func (m *Master) hasCopiesLevel() bool { return m.fsm.level() >= registry.FileCopiesLevel }

func (m *Master) keepFileCopies(ctx context.Context) {
	if m.files.copies != nil {
		defer m.files.peers.CloseIdleConnections()
		m.files.copies.Run(ctx)
	}
}

// settleReadiness asks while this master waits for copies. Those are thus the ones from before its
// start, or before their loss, however late the next probe comes.
func (m *Master) settleReadiness(ctx context.Context) {
	for m.files.copies != nil && retry.Sleep(ctx, peerInterval) {
		if !m.files.copies.WasFilled() {
			m.isReady(ctx)
		}
	}
}

// mountFileCopies serves other masters in front of next, whose Authenticator would not know them.
func (m *Master) mountFileCopies(next http.Handler) http.Handler {
	if m.files.copies == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, filecopies.Path) {
			next.ServeHTTP(w, r)
			return
		}
		if m.verifiesClients() { // a removed master, or a backup, still has the log
			if sender, err := m.credentials.CertificatePrincipal(r); err != nil || !sender.In(access.GroupMaster) {
				http.Error(w, "only the cluster's masters may do this", http.StatusForbidden)
				return
			}
		}
		m.files.copies.ServeHTTP(w, r)
	})
}

// guardFileCopies calls remove, unless the removal of that master would endanger files.
func (m *Master) guardFileCopies(ctx context.Context, id string, remove func() error) error {
	if m.files.copies == nil {
		return remove()
	}
	for m.leads() {
		if copies := m.files.copies.Leading(); copies != nil {
			return copies.GuardRemoval(ctx, id, remove)
		}
		if !retry.Sleep(ctx, 10*time.Millisecond) { // the epoch is beginning or ending
			return ctx.Err()
		}
	}
	return election.ErrDeposed
}

// leadFileCopies returns the store of the copies, which works until ctx ends with the epoch.
func (ep *epoch) leadFileCopies(ctx context.Context) *filecopies.Store {
	m := ep.m
	m.wg.Go(func() {
		for m.cfg.Files == nil && !m.hasCopiesLevel() && retry.Sleep(ctx, levelPause) {
			ep.rememberLevels(ctx)
		}
	})
	return m.files.copies.Lead(filecopies.Term{
		Context: ctx,
		Reign:   ep.term.Reign(),
		Change: func(ctx context.Context, changes ...registry.ItemChange) error {
			return ep.commit(ctx, &registry.ChangeItems{Changes: changes})
		},
		CheckLevel: m.checkCopiesLevel,
		RaiseLevel: ep.raiseToCopiesLevel,
		Go:         m.wg.Go,
	})
}

func (m *Master) rememberedLevels() (levels map[string]uint32) {
	items.Get(m.items.Current(), memberLevelsKind, "", &levels)
	return levels
}

// levelsOf returns each master's last known feature level by ID, or zero.
func (m *Master) levelsOf(members []election.Member) map[string]uint32 {
	reign, _ := m.Leading()
	remembered, levels := m.rememberedLevels(), map[string]uint32{}
	for _, o := range members {
		levels[o.ID] = cmp.Or(o.Level, remembered[o.ID])
		if levels[o.ID] == 0 && o.Unresponsive && reign == 1 { // it has never run, and the log is new
			levels[o.ID] = m.fsm.maxLevel
		}
	}
	return levels
}

func (ep *epoch) rememberLevels(ctx context.Context) {
	members, _ := ep.m.Members(ctx)
	if len(members) < 2 {
		return
	}
	if levels := ep.m.levelsOf(members); !maps.Equal(levels, ep.m.rememberedLevels()) {
		change := items.Put(memberLevelsKind, "", registry.AnyVersion, levels)
		_ = ep.commit(ctx, &registry.ChangeItems{Changes: []registry.ItemChange{change}}) // or in the next round
	}
}

// checkCopiesLevel returns an error unless all masters know how to keep copies.
func (m *Master) checkCopiesLevel(ctx context.Context) error {
	if m.hasCopiesLevel() {
		return nil
	}
	members, err := m.Members(ctx)
	if err != nil || len(members) == 1 {
		return err
	}

	refuse := func(o election.Member, why string) error {
		return files.Errorf(http.StatusNotImplemented, "the cluster has %d masters and no file store, since master %s %s, "+
			"or give every master the same bucket or shared directory with --files (in Go: master.Config.Files)", len(members), o.Address, why)
	}
	levels := m.levelsOf(members)
	for _, o := range members {
		switch level := levels[o.ID]; {
		case level == 0 && o.Unresponsive:
			return refuse(o, "has not said whether it can keep copies of files; start or remove it")
		case level == 0:
			err = fmt.Errorf("master %s has not said yet whether it can keep copies of files; try again", o.Address)
		case level < registry.FileCopiesLevel:
			return refuse(o, "is too old to keep copies of files; upgrade it")
		}
	}
	return err
}

func (ep *epoch) raiseToCopiesLevel(ctx context.Context) error {
	if ep.m.hasCopiesLevel() {
		return nil
	}
	if err := ep.m.checkCopiesLevel(ctx); err != nil {
		return err
	}
	if err := ep.commit(ctx, &registry.SetLevel{Level: registry.FileCopiesLevel}); err != nil {
		return err
	}
	ep.log.Info("raised the log's feature level to keep copies of files; masters of earlier versions can no longer rejoin",
		"feature_level", registry.FileCopiesLevel)
	return nil
}
