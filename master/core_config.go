package master

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"math"
	"time"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer/allocator"
)

// sessionHeartbeat lets a framework notice a dead connection in seconds.
const sessionHeartbeat = 3 * time.Second

// newCore builds the state machine of one epoch from the registry.
func (m *Master) newCore(now time.Time, reign uint64, view *registry.View) stateMachine {
	seed := m.cfg.Seed
	if seed == 0 {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails, see its documentation
		seed = binary.LittleEndian.Uint64(b[:])
	}
	var alloc allocator.Allocator
	if m.cfg.NewAllocator != nil {
		alloc = m.cfg.NewAllocator(m.cfg.allocation(seed))
	}
	if alloc == nil {
		alloc = allocator.New(m.cfg.allocation(seed))
	}
	return mastercore.New(now, m.cfg.withTimeouts(mastercore.Config{
		MasterID:          m.advertise,
		Reign:             reign,
		Allocator:         alloc,
		Registry:          view,
		Seed:              seed,
		BatchName:         frameworknames.Batch,
		OverdueAfter:      m.cfg.OverdueAfter,
		ResumeAfter:       m.cfg.ResumeAfter,
		MaxPreemptGrace:   m.cfg.MaxPreemptGrace,
		MaxYield:          m.cfg.MaxYield,
		UsageInterval:     mastercore.DefaultUsageInterval,
		FairShareHalfLife: m.cfg.FairShareHalfLife,
		OfferTimeout:      m.cfg.OfferTimeout,
		Heartbeat:         m.cfg.HeartbeatInterval,
		SessionHeartbeat:  cmp.Or(m.cfg.HeartbeatInterval, sessionHeartbeat),
		MaxStoreBytes:     math.MaxInt64, // each commit brings its limits; see stores.Limiter
		MaxAllStoreBytes:  math.MaxInt64,
	}))
}

// withTimeouts adds how long the core waits for slaves and for the leading instances of frameworks.
func (c *Config) withTimeouts(core mastercore.Config) mastercore.Config {
	core.PingInterval, core.PingMisses, core.RestartTimeout = c.PingInterval, c.MaxMissedPings, c.RestartTimeout
	core.ReregisterTimeout, core.ReconnectTimeout = c.ReregisterTimeout, c.ReregisterTimeout
	core.BrakeHold, core.SmallHold = c.UnreachableHold, c.SmallClusterHold
	core.PruneAge, core.EphemeralPruneAge = c.PruneAge, c.EphemeralPruneAge
	core.StandByGrace, core.ReturnGrace, core.SilenceLimit = c.TakeoverDelay, c.TakeoverDelay, c.TakeoverSilence
	if c.MesosCompat {
		core.PingInterval = cmp.Or(core.PingInterval, mastercore.MesosPingInterval)
		core.ReregisterTimeout = cmp.Or(core.ReregisterTimeout, mastercore.MesosReregisterTimeout)
	}
	return core
}
