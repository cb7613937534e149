package slave

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/slave/internal/jobfiles"
	"github.com/meros-project/meros/slave/internal/probes"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
	"github.com/meros-project/meros/slave/internal/taskhistory"
	"github.com/meros-project/meros/slave/internal/tasknet"
	"github.com/meros-project/meros/slave/internal/volumes"
)

// The packages below internal know neither Slave nor Config. This file gives each what it needs.

func (s *Slave) newFileReader() *sandboxfiles.Reader {
	return &sandboxfiles.Reader{Dir: func() string {
		id, dir := s.ID(), s.serving.Load()
		if dir == nil || id == "" {
			return ""
		}
		return filepath.Join(*dir, "slaves", string(id))
	}}
}

func (s *Slave) newProber(ctx context.Context) *probes.Prober {
	return probes.New(ctx, probes.Env{
		Log:             s.cfg.Logger,
		Report:          s.report,
		Exited:          s.wg.Exited,
		Runner:          s.runners.unwrapped,
		CheckPort:       s.network.CheckProbePort,
		BridgeAddress:   s.network.BridgeAddress,
		ReportListeners: s.network.ReportListeners,
	})
}

func (s *Slave) openFileStore() *jobfiles.Store {
	return jobfiles.Open(jobfiles.Env{
		Dir:      filepath.Join(s.workDir.Path, "meta"),
		Log:      s.cfg.Logger,
		Route:    s.leaderRoute(),
		Failures: &s.repeats.transfers,
		Space:    s.space,
		MakeRoom: func(ctx context.Context, bytes uint64) { s.makeRoom(ctx, spaceNeed{bytes: bytes}) },

		SandboxLinks: s.sandboxLinks.paths,
	})
}

func (s *Slave) leaderRoute() *files.Route {
	return files.NewRoute(func(context.Context) (string, error) {
		if leader := s.masterAddress(); leader != "" {
			return leader, nil
		}
		return "", errors.New("no master is known")
	}, func(ctx context.Context, address string) (net.Conn, error) {
		return s.dialer.Dial(ctx, address, transport.HTTP)
	})
}

func (s *Slave) volumesEnv() volumes.Env {
	return volumes.Env{
		Log:      s.cfg.Logger,
		Report:   s.report,
		WorkDir:  func() string { return s.workDir.Path },
		View:     s.view,
		Space:    s.space,
		Collect:  s.collector.wake,
		Launches: &s.live.deleting,
		Keep:     max(0, s.cfg.KeepDeletedVolumes),
		Headroom: max(0, s.cfg.DiskHeadroom),
		Now:      func() time.Time { return s.collector.now() },
		Cutoff:   s.running.cutoff,

		DeleteSandboxes:  s.deleteSandboxesUntil,
		EndedSandboxes:   s.endedSandboxes,
		DeletedSandboxes: s.deletedSandboxes,
	}
}

func (s *Slave) openNetwork(ctx context.Context) error {
	services := s.cfg.discovery()
	services.Addresses = s.cfg.serviceAddresses(s.listener)
	services.Standby = supervising.Load()
	onLookup := hosted.OnLookup(ctx)
	err := s.network.Open(ctx, tasknet.Env{
		WorkDir:      s.workDir.Path,
		Log:          s.cfg.Logger,
		Report:       s.report,
		SlaveID:      s.ID,
		Ports:        s.cfg.Resources.Ports(),
		Enabled:      s.cfg.Discovery.Enabled,
		Optional:     s.cfg.Discovery.Optional,
		Services:     services,
		BridgeName:   s.cfg.Bridge.Name,
		CustomRunner: s.cfg.Runner != nil,
		MayDial:      onLookup != nil || len(supervisor.Functions()) > 0,
	})
	if err == nil && onLookup != nil {
		onLookup(s.network.Lookup)
	}
	return err
}

func (s *Slave) closeNetwork() {
	leaving := s.cfg.Leave || s.leaving.Load()
	s.network.Close(leaving, len(s.live.all("")) > 0)
}

func (s *Slave) openHistory() (*taskhistory.History, error) {
	return taskhistory.Open(taskhistory.Env{
		Dir:     s.workDir.History(),
		Limits:  history.Limits{Count: s.cfg.MaxSandboxes, Age: s.cfg.SandboxAge},
		Log:     s.cfg.Logger,
		Files:   s.files,
		SlaveID: s.ID,
		Cutoff:  s.running.cutoff,
		Live:    s.liveRun,
	})
}
