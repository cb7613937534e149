package chronos

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// Config of a Chronos. Store is required.
type Config struct {
	// Store keeps jobs, runs and history. Required. It is not closed.
	Store store.Store
	// Framework says how Run finds the cluster. Name defaults to "chronos", FailoverTimeout to a week, and
	// Hostname to the host of Address. In a simulated cluster it is not read.
	Framework framework.Config

	// Epsilon is how late a target may start of a job that does not say. Defaults to 60 s.
	Epsilon time.Duration
	// Lease is that of the tasks of jobs that may not overlap and do not say; negative: none, and then a task that was cut off is waited for
	// until its slave is back. Defaults to 30 s.
	Lease time.Duration
	// RetryAfter is the time between a failed attempt and the next. Defaults to 60 s.
	RetryAfter time.Duration
	// DisableAfter is after how many failures in a row a job is disabled. Defaults to 0: never.
	DisableAfter int
	// History is how many rows are kept of each job in Store, at most 1,000. Defaults to 20. When all jobs together have more than 200,000, those that run
	// lose theirs but the last.
	History int
	// OnRow gets each row when it is durable, one after the other, to keep it for longer than Store does, in a file say. It must not block. Defaults to nil.
	OnRow func(job string, r Row)
	// MaxJobs defaults to 200,000.
	MaxJobs int
	// CPUs, Mem and Disk are for jobs that do not say; the last two are in MiB. Default to 0.1, 128 and 256.
	CPUs, Mem, Disk float64
	// User is the operating system user of jobs that do not say. Defaults to the session's.
	User string

	// Address is host:port of this instance's Handler, as others reach it; GET /leader tells it, and Framework.WebURL defaults to it, from which the
	// other instances know it. Defaults to empty.
	Address string
	// Patience is how long the Handler waits for a change to be durable, before it answers that it may still come (504). Defaults to 60 s.
	Patience time.Duration

	// Cluster is named in notifications. Defaults to empty.
	Cluster string
	// Notify tells the owners of jobs what has become of them. Defaults to none.
	Notify []Notifier
	// Logger defaults to none.
	Logger *slog.Logger
	// Level is that of Logger, for those who change it by a POST to /logging. Defaults to nil: nobody can.
	Level *slog.LevelVar
}

// Validate reports the first field with a value that is not allowed.
func (cfg Config) Validate() error {
	bad := func(field string, value any, allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("chronos: Config.%s %v: %s", field, value, allowed))
	}
	if cfg.Store == nil {
		return bad("Store", "nil", "must be set")
	}
	for _, f := range []struct {
		name  string
		value time.Duration
	}{{"Epsilon", cfg.Epsilon}, {"RetryAfter", cfg.RetryAfter}, {"Patience", cfg.Patience}} {
		if f.value < 0 || f.value > maxSpan {
			return bad(f.name, f.value, "must be from 0 to a year, 0 for the default")
		}
	}
	if cfg.Lease > 0 {
		if err := offer.ValidateLease(cfg.Lease); err != nil {
			return bad("Lease", cfg.Lease, err.Error())
		}
	}
	for _, f := range []struct {
		name       string
		value, max int
	}{{"DisableAfter", cfg.DisableAfter, 1 << 30}, {"History", cfg.History, 1000}, {"MaxJobs", cfg.MaxJobs, 10_000_000}} {
		if f.value < 0 || f.value > f.max {
			return bad(f.name, f.value, fmt.Sprintf("must be from 0 to %d", f.max))
		}
	}
	for _, f := range []struct {
		name  string
		value float64
	}{{"CPUs", cfg.CPUs}, {"Mem", cfg.Mem}, {"Disk", cfg.Disk}} {
		if !(f.value >= 0 && f.value <= maxAmount) {
			return bad(f.name, f.value, "must not be negative")
		}
	}
	for i, n := range cfg.Notify {
		if n == nil {
			return bad(fmt.Sprintf("Notify[%d]", i), "nil", "must be set")
		}
	}
	return nil
}

const (
	maxSpan   = 366 * 24 * time.Hour
	maxAmount = 1e12
)

func (cfg Config) withDefaults() Config {
	for _, f := range []struct {
		value *time.Duration
		def   time.Duration
	}{{&cfg.Epsilon, time.Minute}, {&cfg.Lease, 30 * time.Second}, {&cfg.RetryAfter, time.Minute}, {&cfg.Patience, time.Minute},
		{&cfg.Framework.FailoverTimeout, 7 * 24 * time.Hour}} {
		if *f.value == 0 {
			*f.value = f.def
		}
	}
	cfg.Lease = max(cfg.Lease, 0)
	for _, f := range []struct {
		value *float64
		def   float64
	}{{&cfg.CPUs, 0.1}, {&cfg.Mem, 128}, {&cfg.Disk, 256}} {
		if *f.value == 0 {
			*f.value = f.def
		}
	}
	if cfg.History == 0 {
		cfg.History = 20
	}
	if strings.TrimSpace(cfg.Framework.Name) == "" {
		cfg.Framework.Name = "chronos"
	}
	if cfg.Framework.WebURL == "" && cfg.Address != "" {
		cfg.Framework.WebURL = "http://" + cfg.Address
	}
	if cfg.Framework.Hostname == "" {
		cfg.Framework.Hostname, _, _ = net.SplitHostPort(cfg.Address)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return cfg
}
