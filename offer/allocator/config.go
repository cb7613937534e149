package allocator

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// DefaultMaxWork is the default of Config.MaxWork.
const DefaultMaxWork = 1 << 20

// maxKinds limits the scalar names that count in shares. Further names are offered but do not
// count, unless a quota names them.
const maxKinds = 256

// maxFiltersPerPair limits the filters of one client on one slave. The filter that expires first is
// evicted.
const maxFiltersPerPair = 8

// Limits that Config.Validate and Validate enforce.
const (
	// MaxScarce bounds Config.Scarce.
	MaxScarce = 32
	// MaxWeight is the largest weight of a role, in thousandths.
	MaxWeight = resource.Scalar(1_000_000_000)
	// MaxNeeds bounds the needs of one Requested.
	MaxNeeds = 16
	// MaxHosts bounds the hosts of a Whitelist.
	MaxHosts = 1 << 20
)

// A Policy orders the frameworks that a slave is offered to.
type Policy uint8

// The policies.
const (
	// DominantShares serves the lowest weighted dominant share first, at every level of the role
	// tree.
	DominantShares Policy = iota
	// Random draws an order for each slave, at every level of the role tree. The chance of being
	// first is proportional to the weight.
	Random
)

// A Config configures a Hierarchical. The zero value is meaningful.
type Config struct {
	// Seed determines the order in which slaves are tried, and the draws of the Random policy.
	// Defaults to 0, which is as good as any other value.
	Seed uint64

	// Policy is how frameworks are ordered. Defaults to DominantShares.
	Policy Policy

	// Order replaces dominant shares as the order of roles and frameworks. The Random policy ignores it
	// for plain offers. Defaults to none.
	Order Order

	// Tiers says which slaves each role prefers, for plain offers and demands alike. Defaults to none.
	Tiers Tiers

	// MinAllocatable is the minimum size of an offer: it must contain at least one of the sets. A
	// framework may override it for each role. A list with one empty set allows every non-empty
	// offer. Defaults to cpus:0.01 or mem:32.
	MinAllocatable []resource.Quantities

	// ExcludeFromFairness names scalars that do not count in dominant shares. Defaults to none.
	ExcludeFromFairness []string

	// MaxWork limits the frameworks and slaves that one Run examines; the rest is left for the next.
	// Defaults to DefaultMaxWork.
	MaxWork int

	// Region is the master's fault domain: slaves in another region are offered to RegionAware
	// frameworks only. Defaults to none, and then no slave is remote.
	Region string

	// GPUsToAll offers slaves with GPUs also to frameworks without GPUResources. Defaults to hiding
	// such slaves from them.
	GPUsToAll bool

	// Scarce names scalars that few slaves have. A slave with such a resource is offered only to
	// frameworks that have requested it in that role (see Requested). GPUs are scarce unless
	// GPUsToAll is set, and the GPUResources capability counts as a request for them. Defaults to
	// GPUs only.
	Scarce []string

	// MaxOutstanding limits a framework's allotments that are not Answered. Defaults to 0: there is
	// no limit, and Answered has no effect.
	MaxOutstanding int

	// OfferShare is the fraction of a slave's total that one allotment may take, in thousandths; see
	// docs/allocation.md. Defaults to 0, which means 1000: whole slaves.
	OfferShare resource.Scalar
}

// Validate reports the first field that is not valid: its name, its value and what is allowed.
func (c *Config) Validate() error {
	switch {
	case c.Policy > Random:
		return fmt.Errorf("policy %d: must be 0 (dominant shares) or 1 (random)", c.Policy)
	case c.MaxOutstanding < 0:
		return fmt.Errorf("max outstanding %d: must not be negative", c.MaxOutstanding)
	case c.OfferShare < 0 || c.OfferShare > 1000:
		return fmt.Errorf("offer share %d: must be between 0 and 1000 thousandths", int64(c.OfferShare))
	case len(c.Scarce) > MaxScarce:
		return fmt.Errorf("scarce: %d names (allowed: at most %d)", len(c.Scarce), MaxScarce)
	}
	for i, name := range c.Scarce {
		if err := resource.ValidateName(name); err != nil {
			return fmt.Errorf("scarce: %w", err)
		}
		if slices.Contains(c.Scarce[:i], name) {
			return fmt.Errorf("scarce %q: must not be listed twice", name)
		}
		if name == resource.GPUs && c.GPUsToAll {
			return fmt.Errorf("scarce %q: must not be listed together with GPUsToAll", name)
		}
	}
	for _, name := range c.ExcludeFromFairness {
		if err := resource.ValidateName(name); err != nil {
			return fmt.Errorf("exclude from fairness: %w", err)
		}
	}
	for _, q := range c.MinAllocatable {
		if err := validateQuantities("min allocatable", q); err != nil {
			return err
		}
	}
	return nil
}

// Hierarchical is an Allocator that applies weighted dominant resource fairness (DRF) to a tree of
// roles. Create one with New. It is not safe for concurrent use. It keeps no reference to its
// arguments, except to resources, which are immutable.
type Hierarchical struct {
	cfg          Config
	kinds        kinds
	min          []minSet
	countsValues bool // a minimum or a need may name ranges or a set

	slaves     []*slave // by handle; nil where free
	slaveSeqs  []uint64 // slave.seq by handle
	freeSlave  []*slave // records of removed slaves, for reuse
	chunk      []slave  // the newest block of slave records; it starts at handle chunkAt
	chunkAt    int
	slaveIndex map[offer.SlaveID]*slave
	slaveSeq   uint64

	frameworks   map[offer.FrameworkID]*framework
	frameworkSeq uint64

	clients    []*client // by handle
	freeClient []int32

	root           *role
	roles          []*role // by handle
	freeRole       []int32
	roleIndex      map[string]*role
	roleSerial     int32
	roleVecs       vecPool
	clientVecs     vecPool
	enabledClients int
	ownMins        int // clients with a minimum of their own

	lendingRoles int // with a guarantee and RoleSet.Lend

	total vec    // of the cluster, all scalars
	epoch uint64 // incremented to invalidate all ranks, such as when total changes

	available       vec            // unreserved, not revocable, free, on active slaves
	limits          int            // roles with a limit
	guarantees      int            // roles with a guarantee
	past            map[string]vec // by role name; see SetPastUse
	headroomBlocked []*role        // roles whose offers were reduced for lack of headroom
	blockedSurplus  []surpluses    // by kind, the lowest surplus at which that happened

	interned    internTable
	lists       slab // backs the filter, refusal and allocation lists of slaves
	filters     filters
	maintenance maintenanceSet
	classes     classes
	tiers       tierCache
	whitelist   map[string]bool // by hostname; nil admits every slave

	restrictions map[int32]resource.Resources // by slave; see Restrict

	scarce           []string // bit i of resInfo.scarce and client.requestedScarce is scarce[i]
	clientsWithNeeds []int32  // clients that have needs
	unresolved       bool     // some sets name kinds that are not known yet
	resolvedAt       int      // the number of kinds at the last resolveKinds

	// The work of the next run. The lists may contain duplicates and stale handles; the flags on
	// the records and isDirty are authoritative.
	dirty            []int32 // slaves to try with every client
	isDirty          bitset
	dirtyCount       int
	dirtyClients     []int32 // clients to try with every slave
	dirtyClientCount int
	retryClients     []int32 // clients to try with retrySlaves only
	retrySlaves      []int32 // slaves to try with dirty and retry clients only
	withFree         bitset  // slaves that have something to offer
	freeCount        int
	changes          changeLog
	roleMarks        int64       // counts calls of markRoleDirty
	tried            logPosition // enabled clients that are not queued have been tried up to here

	clock clock
	runs  uint64 // runs that made an allotment
	run   run
}

// New returns an allocator without slaves, frameworks or roles. It panics if the Config is not
// valid.
func New(cfg Config) *Hierarchical {
	if err := cfg.Validate(); err != nil {
		panic("allocator: " + err.Error())
	}
	if cfg.MinAllocatable == nil {
		cfg.MinAllocatable = []resource.Quantities{
			{{Name: resource.CPUs, Amount: 10}},
			{{Name: resource.Mem, Amount: 32_000}},
		}
	}
	if cfg.MaxWork <= 0 {
		cfg.MaxWork = DefaultMaxWork
	}
	a := &Hierarchical{
		cfg:        cfg,
		slaveIndex: make(map[offer.SlaveID]*slave),
		frameworks: make(map[offer.FrameworkID]*framework),
		roleIndex:  make(map[string]*role),
		epoch:      1,
	}
	a.maintenance.next = never
	a.interned.init()
	a.kinds.init(cfg.ExcludeFromFairness)
	a.min = a.compileMin(cfg.MinAllocatable)
	a.scarce = scarceNames(&a.cfg)
	a.root = &role{weight: defaultWeight, handle: -1}
	return a
}

var _ Allocator = (*Hierarchical)(nil)
