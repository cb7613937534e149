package master

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
)

// compatSource also puts the master's logger under the operator API's control, so New must call it
// before anything logs.
func (m *Master) compatSource() masterhttp.CompatSource {
	log := new(masterhttp.Log)
	m.log = slog.New(log.Handler(m.log.Handler(), m.cfg.MesosCompat))
	return masterhttp.CompatSource{Flags: m.flags, Log: log}
}

// flags returns the settings that have a counterpart in Mesos, under Mesos' names, and a few more.
func (m *Master) flags() map[string]string {
	cfg := &m.cfg
	seconds := func(d, otherwise time.Duration) string { return fmt.Sprintf("%gsecs", cmp.Or(d, otherwise).Seconds()) }
	slaves := 0
	for s := range m.fsm.view().Slaves() {
		if s.State == registry.SlaveAdmitted {
			slaves++
		}
	}
	core := cfg.withTimeouts(mastercore.Config{})
	ping, reregister := core.Timeouts(slaves)
	out := map[string]string{
		"cluster":                  cfg.ClusterName,
		"advertise":                m.advertise,
		"agent_ping_timeout":       seconds(ping, 0),
		"max_agent_ping_timeouts":  fmt.Sprint(cmp.Or(cfg.MaxMissedPings, mastercore.DefaultPingMisses)),
		"agent_reregister_timeout": seconds(reregister, 0),
		"heartbeat_interval":       seconds(cfg.HeartbeatInterval, mastercore.DefaultHeartbeat),
		"tls":                      fmt.Sprint(cfg.TLS != nil),
		"mesos_compat":             fmt.Sprint(cfg.MesosCompat),
	}
	if cfg.OfferTimeout >= 0 {
		out["offer_timeout"] = seconds(cfg.OfferTimeout, mastercore.DefaultOfferTimeout)
	}
	return out
}
