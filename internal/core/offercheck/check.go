package offercheck

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

// ValidateChecks validates a task's checks. The error names the field, the value and what is
// allowed.
func ValidateChecks(t *offer.Task) error {
	if t.Check != nil {
		if err := validateCheck(t.Check); err != nil {
			return fmt.Errorf("check.%w", err)
		}
	}
	h := t.Health
	if h == nil {
		return nil
	}
	if err := validateCheck(&h.Check); err != nil {
		return fmt.Errorf("health.%w", err)
	}
	switch {
	case h.Grace > offer.MaxCheckTime:
		return fmt.Errorf("health.grace %v: is too long (allowed: at most %v)", h.Grace, offer.MaxCheckTime)
	case h.Failures < 0 || h.Failures > offer.MaxFailures:
		return fmt.Errorf("health.failures %d: is not a number of failures (allowed: 1 to %d, or 0 for %d)", h.Failures, offer.MaxFailures, offer.DefaultFailures)
	}
	return nil
}

func validateCheck(c *offer.Check) error {
	var err error
	switch c.Kind {
	case offer.CheckCommand:
		err = validateCommand(c)
	case offer.CheckHTTP:
		err = validateHTTP(c)
	case offer.CheckTCP:
		if c.Path != "" || c.Scheme != "" {
			return fmt.Errorf("path %.80q: is set for a TCP check (allowed: path and scheme for HTTP checks)", c.Path+c.Scheme)
		}
	default:
		return fmt.Errorf("kind %d: is not a kind of check (allowed: %d for a command, %d for HTTP, %d for TCP)", c.Kind, offer.CheckCommand, offer.CheckHTTP, offer.CheckTCP)
	}
	switch {
	case err != nil:
		return err
	case c.Kind != offer.CheckCommand && c.Port == 0:
		return fmt.Errorf("port 0: is not a port (allowed: 1 to 65535)")
	case c.Kind != offer.CheckCommand && c.Command != nil:
		return fmt.Errorf("command %.80q: is set for a check of kind %v (allowed: for command checks)", c.Command.Value, c.Kind)
	case c.Delay > offer.MaxCheckTime:
		return fmt.Errorf("delay %v: is too long (allowed: at most %v)", c.Delay, offer.MaxCheckTime)
	case c.Interval != 0 && (c.Interval < offer.MinCheckInterval || c.Interval > offer.MaxCheckTime):
		return fmt.Errorf("interval %v: is out of bounds (allowed: %v to %v, or 0 for %v)", c.Interval, offer.MinCheckInterval, offer.MaxCheckTime, offer.DefaultCheckInterval)
	case c.Timeout != 0 && (c.Timeout < offer.MinCheckTimeout || c.Timeout > offer.MaxCheckTimeout):
		return fmt.Errorf("timeout %v: is out of bounds (allowed: %v to %v, or 0 for %v)", c.Timeout, offer.MinCheckTimeout, offer.MaxCheckTimeout, offer.DefaultCheckTimeout)
	}
	return nil
}

func validateHTTP(c *offer.Check) error {
	switch {
	case len(c.Path) > offer.MaxCheckPath:
		return fmt.Errorf("path %.80q: has %d bytes (allowed: at most %d)", c.Path, len(c.Path), offer.MaxCheckPath)
	case c.Path != "" && c.Path[0] != '/':
		return fmt.Errorf("path %.80q: is not absolute (allowed: a path that begins with /)", c.Path)
	case textcheck.HasControl(c.Path) || strings.ContainsAny(c.Path, " #"):
		return fmt.Errorf("path %.80q: contains a space, a # or a control character (allowed: written as %%20 and the like)", c.Path)
	case c.Scheme != "" && c.Scheme != "http" && c.Scheme != "https":
		return fmt.Errorf("scheme %.80q: is not known (allowed: http, https, or none for http)", c.Scheme)
	}
	return nil
}

func validateCommand(c *offer.Check) error {
	cmd := c.Command
	switch {
	case cmd == nil:
		return fmt.Errorf("command: is not set (allowed: a command for a command check)")
	case c.Port != 0 || c.Path != "" || c.Scheme != "":
		return fmt.Errorf("port %d: is set for a command check (allowed: port, path and scheme for HTTP checks, port for TCP checks)", c.Port)
	case cmd.Value == "":
		return fmt.Errorf("command.value: is empty (allowed: a program, or a line for the shell)")
	case cmd.User != "":
		return fmt.Errorf("command.user %.80q: is set (allowed: none, it runs as the task's)", cmd.User)
	case len(cmd.URIs) > 0:
		return fmt.Errorf("command.uris: %d of them (allowed: none, they are the task's to fetch)", len(cmd.URIs))
	}
	n := len(cmd.Value)
	nul := strings.IndexByte(cmd.Value, 0) >= 0
	for _, a := range cmd.Arguments {
		n, nul = n+len(a)+1, nul || strings.IndexByte(a, 0) >= 0
	}
	for _, v := range cmd.Environment {
		if v.Name == "" || strings.ContainsAny(v.Name, "=\x00") {
			return fmt.Errorf("command.environment %.80q: is not a name (allowed: no = and no zero byte)", v.Name)
		}
		n, nul = n+len(v.Name)+len(v.Value)+2, nul || strings.IndexByte(v.Value, 0) >= 0
	}
	switch {
	case nul:
		return fmt.Errorf("command.value %.80q: value, arguments or environment contain a zero byte", cmd.Value)
	case n > offer.MaxCheckCommand:
		return fmt.Errorf("command.value %.80q: has %d bytes with its arguments and environment (allowed: at most %d)", cmd.Value, n, offer.MaxCheckCommand)
	}
	return nil
}
