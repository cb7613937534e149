package sim

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// What holds where nobody says otherwise: how long all may take to settle, and what a slave has.
const (
	defaultPatience  = time.Hour
	defaultResources = "cpus:4;mem:4096;disk:4096;ports:[31000-31099]"
)

// Config of a run. The zero value of each field but Seed has a default.
type Config struct {
	Seed       uint64
	Masters    int           // defaults to 3
	Slaves     int           // defaults to 4
	Frameworks int           // modelled ones; defaults to 2, negative for none
	Demanders  int           // modelled frameworks that declare demands, beside those; defaults to none
	Tasks      int           // that each framework wants in each round; defaults to 30
	Rounds     int           // of trouble and calm; defaults to 1
	Trouble    time.Duration // how long the faults of a round go on; defaults to 4 min
	FaultEvery time.Duration // mean time between faults that strike; defaults to 4 s
	Patience   time.Duration // how long all may take to settle once it is calm; defaults to 1 h, and to four times Lasting more
	MaxSteps   int           // defaults to 2,000,000
	Wire       bool          // messages, entries, snapshots and journals go through internal/proto/wire
	// Slow gives links, disks and look-ups the delays and rates of slow_world.go. Rates need Wire.
	Slow bool
	// NoPreemption keeps demanders from preempting and from using priorities. Both end promises, so
	// only then do most promises stand until D3 can judge them.
	NoPreemption bool
	// Patient makes half of the demands patient that are neither gangs nor services.
	Patient bool
	// OverdueAfter, MaxYield, FairShareHalfLife and PingInterval are the masters' settings of these names. The
	// rules about lost slaves assume the default PingInterval.
	OverdueAfter, MaxYield, FairShareHalfLife, PingInterval time.Duration
	// MaxPreemptGrace is the masters' setting of that name.
	MaxPreemptGrace time.Duration
	// LendHistory is the slaves' setting of that name; zero means that none lends. Demanders then borrow.
	LendHistory time.Duration
	// Use says which shares of its request an owner uses on a slave that lends. Defaults to little,
	// with bursts.
	Use func(task *offer.Task, now time.Time) (cpus, mem float64)
	// Faults are the classes that may be on. Defaults to all of them; NoFaults is none.
	Faults Fault
	// Swarm lets each round draw which of Faults are on; without, all of them are.
	Swarm bool
	// Some leaves a minority of the masters and few of the others behind when a round's faults are over.
	Some bool
	// Rich programs use groups, executors, volumes, ports, several roles, constraints and suppression; others launch plain tasks.
	Rich bool
	// Repeats has executors repeat TASK_RUNNING, which a slave passes on before it is on disk.
	Repeats bool
	// Scale is how many times 20 slaves the faults of leaders and schedulers, and the manners of modelled programs, are made for: see scale.go.
	// Defaults to 1, which in a large cluster is a storm.
	Scale int
	// CheckEvery is how many events of a core pass between two full checks of it; the cheap checks are made after each. Defaults to as
	// many as take about as long as one check.
	CheckEvery int
	// Resources of each slave. Defaults to cpus:4;mem:4096;disk:4096;ports:[31000-31099].
	Resources resource.Resources
	// Machines describe the first slaves one by one. Slaves defaults to their number.
	Machines []Machine
	// NewAllocator makes the allocator of each leader. Defaults to allocator.New.
	NewAllocator func(allocator.Config) allocator.Allocator
	// Lasting is how long tasks run on the average, up to twice that, and all end well; in a scenario it stands for Runs. Defaults to a mixture.
	Lasting time.Duration
	// Runs says how long a task runs and how it ends; random is the world's own. Defaults to what Lasting says.
	Runs func(random *rand.Rand, task *offer.Task) (time.Duration, offer.Exit)
	// Results is frameworktest.Config.Results. Defaults to none.
	Results func(task *offer.Task) (data []byte, succeeds bool)
	// FailureData returns the Data of the last status of a task that fails or is killed, unless Results
	// has given it some. Defaults to none.
	FailureData func(task *offer.Task) []byte
	// NewExecutor returns the program of a custom executor's process, or nil for the model.
	// Defaults to the model.
	NewExecutor func(offer.Executor, *ExecutorHost) ExecutorProgram
	// Probes answers the checks of a task that has run for so long; random is one of its own. Defaults to good answers. What FaultSick does
	// comes on top.
	Probes func(random *rand.Rand, task *offer.Task, check *offer.Check, runs time.Duration) offer.CheckResult
	// Plant is a bug to be found. Defaults to none.
	Plant *Plant
	Keep  int // lines of the trace to keep for the report; defaults to 0
	// Swap, if not nil, gives what takes the place of a leader's core before each of its events: the same core, or one that was restored.
	Swap func(*mastercore.Core) *mastercore.Core
	// Witness, if not nil, is called at the beginning of each reign; what it returns sees all that the core sees and does.
	Witness func(now time.Time, core *mastercore.Core) Witness

	script *script // nil in a world that only its seed steers
}

// NoFaults in Config.Faults is a calm world.
const NoFaults = endFaults

func (c Config) withDefaults() Config {
	if c.Resources.Empty() {
		c.Resources = resource.Must(defaultResources)
	}
	if c.Runs == nil {
		c.Runs = mixture
		if most := int64(2 * c.Lasting); most > 0 {
			c.Runs = func(random *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
				return time.Duration(random.Int64N(most)), offer.Exit{}
			}
		}
	}
	if c.NewAllocator == nil {
		c.NewAllocator = func(cfg allocator.Config) allocator.Allocator { return allocator.New(cfg) }
	}
	if c.Probes == nil {
		c.Probes = sound
	}
	c.Faults = cmp.Or(c.Faults, AllFaults)
	c.Masters = cmp.Or(c.Masters, 3)
	c.Slaves = cmp.Or(c.Slaves, len(c.Machines), 4)
	c.Frameworks = cmp.Or(c.Frameworks, 2)
	c.Tasks = cmp.Or(c.Tasks, 30)
	c.Rounds = cmp.Or(c.Rounds, 1)
	c.Scale = max(c.Scale, 1)
	c.MaxSteps = cmp.Or(c.MaxSteps, 2_000_000)
	c.Trouble = cmp.Or(c.Trouble, 4*time.Minute)
	c.FaultEvery = cmp.Or(c.FaultEvery, 4*time.Second)
	c.Patience = cmp.Or(c.Patience, defaultPatience+4*c.Lasting)
	return c
}

// mixture is short tasks and some long ones, few of them longer than a slave may be silent; one in twenty fails.
func mixture(random *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
	runs := 10*time.Millisecond + time.Duration(random.Int64N(int64(20*time.Second)))
	if random.IntN(5) == 0 {
		runs = 20*time.Second + time.Duration(random.Int64N(int64(160*time.Second)))
	}
	if random.IntN(40) == 0 {
		runs = 3*time.Minute + time.Duration(random.Int64N(int64(15*time.Minute)))
	}
	if random.IntN(20) == 0 {
		return runs, offer.Exit{Code: 1}
	}
	return runs, offer.Exit{}
}

// A Witness is shown each event of a core before it is stepped, the effects after it, and when all is performed. A recorder is one.
type Witness interface {
	Event(now time.Time, ev mastercore.Event, before []mastercore.Effect) mastercore.Event
	Effects(effects []mastercore.Effect)
	Settled()
}

// Counts says what a run has met, so that a campaign can tell whether its faults bite.
type Counts struct {
	Reigns, Deposed, Unknown, SlaveCrashes, FrameworkCrashes, Cuts, Partitions, MarkedGone int
	Launched, Started, Loans, Evictions                                                    int
}

// A Report is the outcome of a run.
type Report struct {
	Seed      uint64
	Config    Config
	Hash      uint64 // of the trace
	Steps     int
	Faults    int
	Time      time.Duration // simulated
	Settled   time.Duration // from calm to convergence, in the last round
	Counts    Counts
	States    States
	Violation *Violation // nil when all went well
	Trace     []string   // the last lines, if Config.Keep
}

// Run runs one seed: rounds of trouble and calm, and a verdict at the end of each.
func Run(cfg Config) *Report {
	w := New(cfg)
	cfg = w.cfg
	var settled time.Duration
	for range cfg.Rounds {
		w.Trouble()
		if cfg.script != nil {
			cfg.script.begin(w)
		}
		w.until(w.now.Add(cfg.Trouble))
		settled = w.settle()
		if w.failed != nil {
			break
		}
		w.verdict()
		w.count()
		w.prune()
	}
	return &Report{Seed: cfg.Seed, Config: cfg, Hash: w.trace.sum, Steps: w.steps, Faults: w.Faults, Time: w.now.Sub(epoch), Settled: settled,
		Counts: w.counts, States: w.states, Violation: w.failed, Trace: w.trace.tail()}
}

// settle runs the calm world until all is done, or patience is at its end.
func (w *World) settle() time.Duration {
	if w.failed != nil {
		return 0
	}
	w.heal(w.cfg.Some)
	began := w.now
	for step := 1; w.failed == nil && w.now.Sub(began) < w.cfg.Patience; step++ {
		w.until(w.now.Add(10 * time.Second))
		w.operator.tidy()
		w.history.settling(step)
		if w.converged() == "" {
			settled := w.now.Sub(began)
			w.until(w.now.Add(30 * time.Second)) // for what is still on its way
			if w.converged() == "" {             // a slave that was away may have come back meanwhile, with its tasks
				return settled
			}
		}
	}
	return w.now.Sub(began)
}

func (w *World) count() {
	for _, r := range w.history.order {
		if r.launched {
			w.counts.Launched++
		}
		w.counts.Started += r.starts
	}
}

// prune forgets what the next round does not need.
func (w *World) prune() {
	w.history.prune()
	for _, f := range w.frameworks {
		if p, is := f.user.(*program); is {
			p.prune()
		}
	}
}

// SmallConfig is the world that a seed gets in a test: small, short, and another size for each.
func SmallConfig(seed uint64) Config {
	return Config{Seed: seed, Masters: 1 + 2*int(seed%3), Slaves: 2 + int(seed%5), Frameworks: 1 + int(seed%3), Tasks: 10 + int(seed%20),
		Wire: seed%2 == 0, Swarm: seed%4 != 0, Some: seed%3 == 0, Rich: seed%5 != 0}
}

// DemandConfig is a small, crowded world with frameworks that declare demands. Faults are rare in
// some seeds, so that plans live long enough to be served.
func DemandConfig(seed uint64) Config {
	c := Config{Seed: seed, Masters: 1 + 2*int(seed%2), Slaves: 3 + int(seed%4), Frameworks: 1, Demanders: 2 + int(seed%3), Tasks: 60,
		Trouble: 20 * time.Minute, FaultEvery: 5 * time.Second << (seed % 7), Wire: seed%3 == 0, Swarm: true, Some: seed%4 == 0, Rich: seed%2 == 0}
	if seed%5 < 2 {
		c.Faults = FaultOperator | FaultUser | FaultDelay | FaultFramework | FaultLeader | FaultSlave
	}
	return c.withDefaults()
}

// LongConfig is the world that a seed gets in a campaign: a cluster of the size at hand in which trouble never ends for long. Hours is about
// how much time passes in it.
func LongConfig(seed uint64, masters, slaves, frameworks, tasks int, hours float64) Config {
	cfg := Config{Seed: seed, Masters: masters, Slaves: slaves, Frameworks: frameworks, Tasks: tasks, Wire: seed%4 == 0, Swarm: true, Some: true,
		Rich: seed%8 != 1, Scale: slaves / baseSlaves, Trouble: 50 * time.Minute, FaultEvery: time.Duration(10+seed%50) * time.Second, MaxSteps: 1 << 40}
	if cfg.Rounds = int(hours + 0.5); cfg.Rounds < 1 {
		cfg.Rounds, cfg.Trouble = 1, time.Duration(hours*float64(50*time.Minute))
	}
	return cfg
}
