package lenient

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/meros-project/meros/internal/base/dockerparam"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Docker holds the options of `docker run` that have an equivalent in a task.
type Docker struct {
	Labels, Env [][2]string // names and values, in order
	Hostname    string
	User        string
	WorkingDir  string
	Ulimits     []offer.Rlimit
	ShmSize     uint64 // bytes
	Volumes     []offer.Volume
	Resolver    offer.Resolver
}

// ErrIgnored is returned by Set for a parameter that is harmless to leave out.
var ErrIgnored = errors.New("is ignored: a task's output goes to its sandbox")

// Set applies one Docker parameter. An error is a predicate about the parameter.
func (d *Docker) Set(key, value string) error {
	bad := func(allowed string) error { return fmt.Errorf("has the value %.60q, must be %s", value, allowed) }
	name, rest, assigns := strings.Cut(value, "=")
	if strings.Contains(value, "\x00") {
		return bad("free of zero bytes")
	}
	if dockerparam.IsDefault(key, value) {
		return nil
	}
	switch key {
	case "label":
		if name == "" {
			return bad("KEY or KEY=VALUE")
		}
		d.Labels = append(d.Labels, [2]string{name, rest})
	case "env":
		if name == "" || !assigns {
			return bad("NAME=VALUE")
		}
		d.Env = append(d.Env, [2]string{name, rest})
	case "hostname":
		if offercheck.ValidateHostname(value) != nil {
			return bad("a host name")
		}
		d.Hostname = value
	case "user":
		if len(value) > offer.MaxID || strings.ContainsFunc(value, unicode.IsControl) {
			return bad("the name or id of a user")
		}
		d.User = value
	case "workdir":
		if !path.IsAbs(value) || offercheck.ValidateProcess(&offer.Task{WorkingDir: value}) != nil {
			return bad("an absolute path")
		}
		d.WorkingDir = path.Clean(value)
	case "ulimit":
		soft, hard, both := strings.Cut(rest, ":")
		if !both {
			hard = soft
		}
		s, softOK := parseLimit(soft)
		h, hardOK := parseLimit(hard)
		if !softOK || !hardOK || s > h || !slices.Contains([]string{"core", "fsize", "memlock", "nofile", "nproc", "stack"}, name) {
			return bad("NAME=SOFT[:HARD] with SOFT at most HARD, for core, fsize, memlock, nofile, nproc or stack")
		}
		d.Ulimits = append(slices.DeleteFunc(d.Ulimits, func(u offer.Rlimit) bool { return u.Name == name }), offer.Rlimit{Name: name, Soft: s, Hard: h})
	case "shm-size":
		size, ok := parseSize(value)
		if !ok {
			return bad("a size from 1 byte to 1t, such as 256m")
		}
		d.ShmSize = size
	case "volume":
		v, ok := parseVolume(value)
		if !ok {
			return bad("HOST:CONTAINER[:ro|:rw] with two absolute paths")
		}
		d.Volumes = append(d.Volumes, v)
	case "add-host":
		if !assigns {
			name, rest, _ = strings.Cut(value, ":")
		}
		d.Resolver.Hosts = append(d.Resolver.Hosts, offer.HostEntry{Name: name, Address: strings.Trim(rest, "[]")})
		if !validResolver(offer.Resolver{Hosts: d.Resolver.Hosts[len(d.Resolver.Hosts)-1:]}) {
			return bad("NAME:ADDRESS with an IP address")
		}
	case "dns":
		if !validResolver(offer.Resolver{Nameservers: []string{value}}) {
			return bad("an IP address")
		}
		d.Resolver.Nameservers = append(d.Resolver.Nameservers, value)
	case "log-driver", "log-opt":
		return ErrIgnored
	default:
		return errors.New("is not supported (allowed: add-host, dns, env, hostname, label, log-driver, log-opt, shm-size, ulimit, user, volume, workdir, " +
			dockerparam.Defaults + ")")
	}
	return nil
}

func validResolver(r offer.Resolver) bool {
	return offercheck.ValidateProcess(&offer.Task{Image: &offer.Image{}, Resolver: &r}) == nil
}

// parseVolume reads a bind mount. Named and anonymous volumes have no equivalent.
func parseVolume(text string) (v offer.Volume, ok bool) {
	parts := strings.Split(text, ":")
	if len(parts) == 2 {
		parts = append(parts, "rw")
	}
	if len(parts) != 3 || !path.IsAbs(parts[0]) || !path.IsAbs(parts[1]) {
		return v, false
	}
	v = offer.Volume{HostPath: path.Clean(parts[0]), ContainerPath: path.Clean(parts[1]), ReadOnly: strings.EqualFold(parts[2], "ro")}
	return v, (v.ReadOnly || strings.EqualFold(parts[2], "rw")) && offercheck.ValidateContainer(nil, offer.NetworkHost, []offer.Volume{v}) == nil
}

func parseLimit(text string) (uint64, bool) {
	if text == "-1" {
		return math.MaxUint64, true
	}
	n, err := strconv.ParseUint(text, 10, 63)
	return n, err == nil
}

// parseSize reads a size with an optional binary unit, such as 512, 64m, 1.5GB or 2GiB.
func parseSize(text string) (uint64, bool) {
	text = strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(text), "ib"), "b")
	unit := 1.0
	if n := len(text); n > 0 {
		if i := strings.IndexByte("kmgt", text[n-1]); i >= 0 {
			text, unit = text[:n-1], math.Pow(1024, float64(i+1))
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if n *= unit; err != nil || !(n >= 1 && n <= 1<<40) {
		return 0, false
	}
	return uint64(n), true
}

// Apply sets the options on a task with a command. The caller adds Env, since the order of
// variables is its own.
func (d *Docker) Apply(t *offer.Task) {
	for _, l := range d.Labels {
		t.Labels = append(t.Labels, resource.Label{Key: l[0], Value: l[1]})
	}
	t.Hostname, t.WorkingDir, t.Rlimits, t.ShmSize = d.Hostname, d.WorkingDir, d.Ulimits, d.ShmSize
	t.Volumes = append(t.Volumes, d.Volumes...)
	if len(d.Resolver.Hosts)+len(d.Resolver.Nameservers) > 0 {
		t.Resolver = new(d.Resolver)
	}
	if d.User != "" {
		t.Command.User = d.User
	}
}
