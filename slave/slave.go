package slave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/host/metering"
	"github.com/meros-project/meros/internal/host/runloop"
	"github.com/meros-project/meros/internal/host/startwatch"
	"github.com/meros-project/meros/internal/host/unitcheck"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/uplink"
	"github.com/meros-project/meros/isolation/gpu"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/duty"
	"github.com/meros-project/meros/slave/internal/functionlog"
	"github.com/meros-project/meros/slave/internal/jobfiles"
	"github.com/meros-project/meros/slave/internal/journal"
	"github.com/meros-project/meros/slave/internal/probes"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
	"github.com/meros-project/meros/slave/internal/taskhistory"
	"github.com/meros-project/meros/slave/internal/tasknet"
	"github.com/meros-project/meros/slave/internal/volumes"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A Slave runs tasks for the frameworks of a cluster. Its methods are safe for concurrent use.
type Slave struct {
	cfg         Config
	used        atomic.Bool
	leaving     atomic.Bool
	reign       atomic.Uint64 // the leader epoch that it last sent
	ready       chan struct{}
	id          atomic.Value // offer.SlaveID
	handler     http.Handler
	serving     atomic.Pointer[string] // the work directory; nil while the slave is not running
	leader      atomic.Pointer[string] // address of the master that answers this slave; nil while none does
	stats       stats
	instruments *instruments
	sampler     useSampler
	tunnels     *tunnel.Listener
	queries     chan func() // queries for the loop; see askCore
	report      duty.Reporter
	files       *sandboxfiles.Reader
	volumes     *volumes.Set

	// Run initializes the fields below.
	workDir           *workdir.Dir
	sizing            sizing
	journal           *journal.Journal
	core              stateMachine
	loop              runloop.Runner[slavecore.Event]
	runners           runners
	metering          sync.Mutex
	listener          net.Listener
	port              string // the port of a wildcard listener, if Advertise is empty
	uplink            *uplink.Link
	dialer            transport.Dialer
	master            masterLink
	executors         executorServer
	executorAPI       executorAPI
	live              liveContainers
	fileStore         *jobfiles.Store
	repeats           repeatedFailures
	callers           callers
	sessions          sessionCounts
	sandboxes         sandboxRoot
	sandboxLinks      sandboxLinks
	running           runningTime
	skew              skewWatch
	leases            leaseClock
	collector         collector
	self              selfCheck
	lending           lending
	trials            trials
	history           *taskhistory.History
	functionLogs      *functionlog.Forwarder // nil without Config.FunctionLog
	images            *image.Isolator        // nil if tasks cannot have images
	holder            *cgrouptree.Isolator   // confines helper processes; nil without cgroups
	lateGPUs          *gpu.Isolator          // nil unless it began without devices
	prober            *probes.Prober
	network           tasknet.Network
	registered        bool
	warnUnreachable   sync.Once      // warns once that the listener is unreachable
	compactionsQueued uint64         // the journal's compaction count once those queued are done
	writes            []journal.Item // checkpoints that wait for the end of a batch of effects
	out               []outgoing
	stopped           error // the refusal of the core's Stop effect
	wg                goexit.Group
	start             *startwatch.Watch
}

// New creates a Slave, which opens and starts nothing until Run. It fails if Config.Validate does.
func New(cfg Config) (*Slave, error) {
	cfg = plain.Clone(cfg)
	if runtime.GOOS == "windows" {
		return nil, fmt.Errorf("slave: a slave cannot run on Windows (allowed: Linux); masters, frameworks and clients can: %w", errors.ErrUnsupported)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	unitcheck.Durations(cfg.Logger, "slave.Config", cfg)
	s := &Slave{cfg: cfg.withDefaults(), ready: make(chan struct{}), instruments: newInstruments(), queries: make(chan func(), 1)}
	s.id.Store(offer.SlaveID(""))
	s.report = func(events ...slavecore.Event) { s.loop.Complete(events...) }
	s.start = startwatch.New(s.cfg.Logger)
	s.collector.init()
	s.files = s.newFileReader()
	s.volumes = volumes.New(s.volumesEnv())
	s.functionLogs = functionlog.New(cfg.FunctionLog, cfg.FunctionLogRate, s.files)
	s.sampler = metering.New()
	s.tunnels = tunnel.NewListener()
	s.executorAPI.handler = s.newExecutorHandler()
	s.handler = s.newHandler()
	return s, nil
}

// Ready is closed once the slave has registered with a master.
func (s *Slave) Ready() <-chan struct{} { return s.ready }

// ID is the id that the master has assigned, empty before the first registration.
func (s *Slave) ID() offer.SlaveID { return s.id.Load().(offer.SlaveID) }

// Leave has the effect of Config.Leave on a slave that is already made: when Run's context ends, the
// slave kills its tasks and unregisters. Call it before cancelling the context.
func (s *Slave) Leave() { s.leaving.Store(true) }

// Handler returns the slave's HTTP API, for a program with its own server: /files/read, /files/browse,
// /files/download, /files/follow, /state, /containers (also as /monitor/statistics), /metrics,
// /metrics/snapshot, /version, /health, Mesos' /api/v1 and /api/v1/executor, and /containers/session if
// Config.Sessions is set. Questions about the whole cluster, such as /members, are redirected to the
// leading master. The parameter path names a file in a sandbox, as in
// /frameworks/FRAMEWORK/tasks/TASK/stdout or /frameworks/FRAMEWORK/executors/EXECUTOR.
//
// It answers 503 while the slave is not running. Only the executor API authenticates its callers, so
// keep tasks away from the rest; Config.Listener describes how the slave's own listener does.
func (s *Slave) Handler() http.Handler { return s.handler }

// Stats counts what a slave has done since Run.
type Stats struct {
	Started, Ended uint64 // containers
	Checkpoints    uint64 // that were asked for
	Flushes        uint64 // of the journal: many checkpoints share one
}

type stats struct{ started, ended, failed, checkpoints, flushes atomic.Uint64 }

// Stats returns the counters.
func (s *Slave) Stats() Stats {
	return Stats{Started: s.stats.started.Load(), Ended: s.stats.ended.Load(), Checkpoints: s.stats.checkpoints.Load(),
		Flushes: s.stats.flushes.Load()}
}

// errStop ends the loop when the core has said Stop.
var errStop = errors.New("stop")

// Run runs the slave until ctx ends, and then returns nil. Tasks keep running under their
// supervisors, unless Config.Leave or Config.TasksEndWithNode is set. It returns an error if the work
// directory cannot be used, the disk has failed, or the master has refused the slave permanently (an
// offer.Refusal). All its goroutines have ended when it returns. Run may be called once.
func (s *Slave) Run(ctx context.Context) error {
	if !s.used.CompareAndSwap(false, true) {
		return errUsed
	}
	if s.cfg.Listener != nil {
		defer s.cfg.Listener.Close()
	}
	if s.cfg.Executors != nil {
		defer s.cfg.Executors.Close()
	}

	inner, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	var exit goexit.First
	s.wg.Exited = exit.Cancels(cancel)
	closers, err := s.open(ctx)
	defer func() {
		for i := len(closers) - 1; i >= 0; i-- {
			closers[i]()
		}
	}()
	if err != nil {
		s.recallID()
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	s.serving.Store(&s.workDir.Path)
	defer s.serving.Store(nil)
	s.startDuties(inner, cancel)
	stop := context.AfterFunc(ctx, func() {
		s.loop.Complete(slavecore.StopAsked{Leave: s.cfg.Leave || s.leaving.Load(), EndTasks: s.cfg.TasksEndWithNode})
	})
	defer stop()
	s.loop.Complete(slavecore.Tick{})
	err = goexit.Call(func() error { return s.loop.Run(inner) }) // observers and runners run there
	switch {
	case errors.Is(err, errStop):
		err = s.stopped
	case err == nil && inner.Err() != nil:
		err = context.Cause(inner)
	}
	err = errors.Join(err, s.stopDuties(cancel))
	return cmp.Or(exit.Err(), err)
}

// open opens everything that Run needs. The caller must call closers, even after an error.
func (s *Slave) open(ctx context.Context) (closers []func(), err error) {
	if s.workDir, err = workdir.Open(ctx, s.cfg.WorkDir); err != nil {
		return nil, err
	}
	closers = append(closers, func() { _ = s.workDir.Close() })
	s.sizing = newSizing(s.cfg)
	if err = s.cfg.fillHostDefaults(); err != nil {
		return closers, err
	}
	if s.listener, err = s.listen(ctx); err != nil {
		return closers, err
	}
	if s.listener != nil {
		closers = append(closers, func() { _ = s.listener.Close() })
		s.saveFreePort()
	}
	network := goexit.GuardDials(s.cfg.Network, s.wg.Exited)
	dialer := transport.Dialer{Network: network, TLS: s.cfg.TLS, Domain: s.cfg.TLSDomain, Insecure: s.cfg.Insecure}
	s.uplink = uplink.New(transport.GuardDetector(s.cfg.Detector, s.wg.Exited), s.cfg.Masters, dialer, s.start.Logger())
	s.dialer = s.uplink.Dialer
	closers = append(closers, s.uplink.Close)
	if err := s.openNetwork(ctx); err != nil {
		return closers, err
	}
	closers = append(closers, s.closeNetwork)
	s.running.open(s.workDir.RunningTime(), s.collector.now)
	if s.history, err = s.openHistory(); err != nil {
		return closers, err
	}
	closers = append(closers, s.history.Close)
	s.sandboxLinks.init(s.workDir.Path)
	s.fileStore = s.openFileStore()
	closers = append(closers, s.fileStore.Close)
	closers = append(closers, s.lending.close)
	close, err := goexit.Guard(s.wg.Exited, func() ([]func(), error) { return s.recover(ctx) })
	closers = append(closers, close...)
	if err != nil {
		return closers, err
	}
	s.uplink.RestrictTo(cmp.Or(s.core.Cluster(), s.cfg.Cluster))
	return closers, nil
}

func (s *Slave) listen(ctx context.Context) (net.Listener, error) {
	ln := s.cfg.Listener
	if ln == nil {
		if s.cfg.Listen == noListener {
			return nil, nil
		}
		var err error
		if ln, err = s.listenOn(ctx, s.cfg.Listen); err != nil {
			return nil, err
		}
	}
	if !s.secureListener() && !s.cfg.Insecure {
		if err := transport.CheckPlain(ln.Addr()); err != nil {
			_ = ln.Close()
			return nil, fmt.Errorf("slave: %w", err)
		}
	}
	return ln, nil
}

// saveFreePort lets a Node take the same port at its next start.
func (s *Slave) saveFreePort() {
	addr, isTCP := s.listener.Addr().(*net.TCPAddr)
	if !isTCP || !strings.HasSuffix(s.cfg.Listen, ":0") {
		return
	}
	if err := nodedir.SaveSlavePort(s.workDir.Path, strconv.Itoa(addr.Port)); err != nil {
		s.cfg.Logger.Warn("failed to save the slave's port; executors that use HTTP may not find it after a restart", "err", err)
	}
}

func (s *Slave) listenOn(ctx context.Context, address string) (net.Listener, error) {
	network := s.cfg.Network
	if network == nil {
		network = transport.TCP()
	}
	ln, err := transport.ListenWhenFree(ctx, func() (net.Listener, error) { return network.Listen(ctx, address) })
	if err != nil {
		return nil, fmt.Errorf("slave: listen on %s: %w", address, err)
	}
	return ln, nil
}
