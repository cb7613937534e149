package cgrouptree

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"
)

// Config has the fields of cgroup.Config, which documents them and converts to it.
type Config struct {
	Slave       string
	FormerSlave string
	Root        string
	Processes   int
	TotalMemory int64
	NoQuota     bool
	BurstCPU    bool
	Swap        bool
	Devices     []string
	KillTimeout time.Duration
	Mounts      string
	Logger      *slog.Logger
}

// isName reports whether s has 1 to most letters, digits, dashes and bars, and, but for its first, dots where those are allowed.
func isName(s string, most int, dots bool) bool {
	for i, c := range []byte(s) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_', c == '-', c == '.' && dots && i > 0:
		default:
			return false
		}
	}
	return len(s) > 0 && len(s) <= most
}

// Validate reports the first field that cannot be used.
func (c Config) Validate() error {
	bad := func(field, format string, args ...any) error {
		return fmt.Errorf("cgroup: config: %s %s", field, fmt.Sprintf(format, args...))
	}
	switch {
	case !isName(c.Slave, 64, false):
		return bad("Slave", "is %q (allowed: 1 to 64 letters, digits, '-' and '_')", c.Slave)
	case c.FormerSlave != "" && !isName(c.FormerSlave, 64, false):
		return bad("FormerSlave", "is %q (allowed: up to 64 letters, digits, '-' and '_')", c.FormerSlave)
	case c.Root != "" && (!filepath.IsLocal(c.Root) || filepath.Clean(c.Root) != c.Root || c.Root == "."):
		return bad("Root", "is %q (allowed: a path below where a hierarchy is mounted, as in meros)", c.Root)
	case c.KillTimeout < 0:
		return bad("KillTimeout", "is %v (allowed: more than zero)", c.KillTimeout)
	}
	for i, d := range c.Devices {
		if _, ok := parsePermit(d); !ok {
			return bad(fmt.Sprintf("Devices[%d]", i), "is %q (allowed: a kind, a number and rights, as in \"c 10:229 rwm\", or \"a *:* rwm\")", d)
		}
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.Processes = cmp.Or(c.Processes, 4096)
	c.KillTimeout = cmp.Or(c.KillTimeout, 10*time.Second)
	c.Mounts = cmp.Or(c.Mounts, "/proc/self/mountinfo")
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}
