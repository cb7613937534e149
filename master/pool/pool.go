package pool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/internal/base/strictjson"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Limits and defaults.
const (
	MaxPools    = 32       // of a cluster
	MaxTypes    = 32       // of a pool
	MaxMachines = 2000     // the highest Pool.Max
	MaxBytes    = 64 << 10 // of a pool as JSON

	DefaultBootTimeout = 10 * time.Minute

	maxName  = 32
	maxTime  = 7 * 24 * time.Hour
	maxPrice = 1e9
)

// The attributes that a pool gives its slaves. Tasks may have constraints on them.
const (
	AttributePool    = poolnames.Pool    // the pool's name
	AttributeMachine = poolnames.Machine // the machine's key
	// AttributeReclaimable is "true" on machines of a reclaimable type, and absent on others.
	AttributeReclaimable = poolnames.Reclaimable
)

// LabelEverySlave is the key of a task's label. With the value "true" it says that such a task runs on
// every slave, and so does not keep a machine from being removed.
const LabelEverySlave = poolnames.EverySlave

// A Pool says which machines a cluster may add. In JSON, times are text such as "5m", and an unknown
// field is an error.
type Pool struct {
	// Name has 1 to 32 lower-case letters, digits and dashes, and begins with a letter.
	Name string `json:"name"`
	// Provider is a key of master.Config.Providers.
	Provider string `json:"provider"`
	// Settings are for the provider, and say where the machines are, such as in which region. They and
	// Provider cannot change while the pool has machines. They are stored unencrypted.
	Settings map[string]string `json:"settings,omitempty"`
	Types    []Type            `json:"types"`
	// Min machines are kept even when idle. Max, which JSON must have, counts machines in every state;
	// with zero the pool has none. Machines beyond it or MaxCostPerHour take no new work, and leave when idle.
	Min int `json:"min,omitempty"`
	Max int `json:"max"`
	// IdleTime is how long a machine is idle before it is removed. Without it the pool has spare
	// machines: it adds some ahead of work that keeps arriving, and keeps the n-th idle one for 45/n
	// minutes, but at least 2.
	IdleTime time.Duration `json:"idle_time,omitempty"`
	// BootTimeout is how long a new machine's slave has to register. Defaults to DefaultBootTimeout.
	BootTimeout time.Duration `json:"boot_timeout,omitempty"`
	// Roles are those for whose demands machines are added, with the roles below them. Defaults to
	// all. Any role may use a machine that is there.
	Roles []string `json:"roles,omitempty"`
	// MaxCostPerHour bounds the sum of the machines' prices. Defaults to no limit, which JSON must
	// ask for by leaving it out.
	MaxCostPerHour float64 `json:"max_cost_per_hour,omitempty"`
}

// A Type is a kind of machine.
type Type struct {
	// Name has 1 to 64 letters, digits and ._- and is unique in its pool.
	Name string `json:"name"`
	// Resources are what its slave offers, as in "cpus:8;mem:30000". The pool relies on them until it
	// has seen a slave of the type. Without ports, it assumes a slave's default ones, and without
	// disk, that there is enough.
	Resources string `json:"resources"`
	// Attributes are given to its slaves, as in "arch:arm64;rack:r1".
	Attributes string `json:"attributes,omitempty"`
	// Region and Zone are the fault domain that its slaves report, if any.
	Region string `json:"region,omitempty"`
	Zone   string `json:"zone,omitempty"`
	// Price is the cost of one machine for an hour, in any one currency.
	Price float64 `json:"price,omitempty"`
	// Reclaimable says that the provider may take a machine back, as with spot instances. Persistent
	// volumes avoid such machines.
	Reclaimable bool `json:"reclaimable,omitempty"`
	// Settings are for the provider, such as an image. A change applies to new machines.
	Settings map[string]string `json:"settings,omitempty"`
}

type plainPool Pool

type poolJSON struct {
	*plainPool
	IdleTime    duration `json:"idle_time,omitempty"`
	BootTimeout duration `json:"boot_timeout,omitempty"`
}

// A duration is text in JSON. An explicit zero is refused, because it would mean the default.
type duration time.Duration

func (d duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

func (d *duration) UnmarshalJSON(data []byte) error {
	var text string
	err := json.Unmarshal(data, &text)
	parsed, _ := time.ParseDuration(strings.ToLower(text)) // zero if it is malformed
	if err != nil || parsed == 0 && text != "" {
		return errors.New("is not valid (allowed: a duration from 1s to 168h, such as 5m)")
	}
	*d = duration(parsed)
	return nil
}

// MarshalJSON implements json.Marshaler.
func (p Pool) MarshalJSON() ([]byte, error) {
	return json.Marshal(poolJSON{(*plainPool)(&p), duration(p.IdleTime), duration(p.BootTimeout)})
}

// UnmarshalJSON implements json.Unmarshaler. It requires max of a pool with types, and leaves the
// other checks to Validate.
func (p *Pool) UnmarshalJSON(data []byte) error {
	if len(data) > 2*MaxBytes { // with room for indentation
		return fmt.Errorf("pool: has %d bytes (allowed: at most %d)", len(data), MaxBytes)
	}
	data, err := strictjson.Conform("pool", data, reflect.TypeFor[poolJSON]())
	if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "pool.")) // as Validate names fields
	}

	const unset = math.MinInt
	out := Pool{Max: unset, MaxCostPerHour: math.NaN()}
	doc := poolJSON{plainPool: (*plainPool)(&out)}
	if err := json.Unmarshal(data, &doc); err != nil {
		return err
	}
	out.IdleTime, out.BootTimeout = time.Duration(doc.IdleTime), time.Duration(doc.BootTimeout)

	if out.MaxCostPerHour == 0 && out.Max > 0 {
		return errors.New("max_cost_per_hour 0: would mean no limit (allowed: above 0; leave it out for no limit, or set max to 0 to spend nothing)")
	}
	if math.IsNaN(out.MaxCostPerHour) {
		out.MaxCostPerHour = 0
	}
	if out.Max == unset {
		if len(out.Types) > 0 { // Validate could not tell this from 0, which would empty the pool
			return fmt.Errorf("max: is missing (allowed: 0 to %d)", MaxMachines)
		}
		out.Max = 0
	}
	*p = out
	return nil
}

// Validate returns an *offer.Refusal that names the first field with a value that is not allowed.
func (p Pool) Validate() error {
	if err := p.validate(); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	return nil
}

const (
	letters = "abcdefghijklmnopqrstuvwxyz"
	digits  = "0123456789"
)

func (p Pool) validate() error {
	switch {
	case p.Name == "" || len(p.Name) > maxName || strings.Trim(p.Name, letters+digits+"-") != "" || !strings.Contains(letters, p.Name[:1]):
		return fmt.Errorf("name %.40q: must be 1 to %d lower-case letters, digits and dashes, and begin with a letter", p.Name, maxName)
	case p.Provider == "":
		return errors.New("provider: is empty (allowed: the name of one of the masters' providers)")
	case p.Max < 0 || p.Max > MaxMachines:
		return fmt.Errorf("max %d: is out of range (allowed: 0 to %d)", p.Max, MaxMachines)
	case p.Min < 0 || p.Min > p.Max:
		return fmt.Errorf("min %d: is out of range (allowed: 0 to max, %d)", p.Min, p.Max)
	case len(p.Types) == 0 || len(p.Types) > MaxTypes:
		return fmt.Errorf("types: has %d entries (allowed: 1 to %d)", len(p.Types), MaxTypes)
	}
	err := cmp.Or(checkTime("idle_time", p.IdleTime), checkTime("boot_timeout", p.BootTimeout), checkPrice("max_cost_per_hour", p.MaxCostPerHour),
		checkSettings(p.Settings))
	if err != nil {
		return err
	}
	for i, role := range p.Roles {
		if err := resource.ValidateRole(role); err != nil {
			return fmt.Errorf("roles[%d]: %w", i, err)
		}
	}
	cheapest := maxPrice
	for i, t := range p.Types {
		if err := t.validate(); err != nil {
			return fmt.Errorf("types[%d].%w", i, err)
		}
		if slices.ContainsFunc(p.Types[:i], func(o Type) bool { return strings.EqualFold(o.Name, t.Name) }) {
			return fmt.Errorf("types[%d].name %q: is used twice (allowed: once)", i, t.Name)
		}
		if p.MaxCostPerHour > 0 && t.Price == 0 {
			return fmt.Errorf("types[%d].price: is missing (allowed: above 0 in a pool with max_cost_per_hour)", i)
		}
		cheapest = min(cheapest, t.Price)
	}
	if least := cheapest * float64(max(p.Min, 1)); p.MaxCostPerHour > 0 && p.MaxCostPerHour < least-1e-9 {
		return fmt.Errorf("max_cost_per_hour %v: pays for fewer than %d of the cheapest machines (allowed: at least %.6g)", p.MaxCostPerHour, max(p.Min, 1), least)
	}
	if text, _ := json.Marshal(p); len(text) > MaxBytes { // its numbers are finite
		return fmt.Errorf("pool: has %d bytes as JSON (allowed: at most %d)", len(text), MaxBytes)
	}
	return nil
}

func (t Type) validate() error {
	if t.Name == "" || len(t.Name) > 2*maxName || strings.Trim(t.Name, letters+strings.ToUpper(letters)+digits+"._-") != "" {
		return fmt.Errorf("name %.80q: must be 1 to %d letters, digits and ._-", t.Name, 2*maxName)
	}
	resources, err := resource.Parse(t.Resources)
	if err != nil {
		return fmt.Errorf("resources: %w", err)
	}
	if resources.CPUs() == 0 || resources.Mem() == 0 || strings.HasPrefix(strings.TrimSpace(t.Resources), "[") {
		return fmt.Errorf("resources %.80q: must have cpus and mem, as in cpus:8;mem:30000", t.Resources)
	}
	attributes, err := offer.ParseAttributes(t.Attributes)
	switch {
	case err != nil:
		return fmt.Errorf("attributes: %w", err)
	case strings.HasPrefix(strings.TrimSpace(t.Attributes), "[") || len(attributes) > offer.MaxAttributes-3:
		return fmt.Errorf("attributes %.80q: must be at most %d pairs, as in arch:arm64;rack:r1", t.Attributes, offer.MaxAttributes-3)
	}
	for _, a := range attributes {
		if a.Name == AttributePool || a.Name == AttributeMachine || a.Name == AttributeReclaimable {
			return fmt.Errorf("attributes: %s is set by the pool (allowed: other names)", a.Name)
		}
	}
	if bad := cmp.Or(offercheck.ValidateText("region", t.Region, offer.MaxID), offercheck.ValidateText("zone", t.Zone, offer.MaxID)); bad != nil {
		return errors.New(bad.Message)
	}
	return cmp.Or(checkPrice("price", t.Price), checkSettings(t.Settings))
}

func checkTime(field string, d time.Duration) error {
	if d != 0 && (d < time.Second || d > maxTime) {
		return fmt.Errorf("%s %v: is out of range (allowed: 1s to 168h)", field, d)
	}
	return nil
}

func checkPrice(field string, price float64) error {
	if !(price >= 0 && price <= maxPrice) {
		return fmt.Errorf("%s %v: is out of range (allowed: 0 to %.0f)", field, price, maxPrice)
	}
	return nil
}

func checkSettings(settings map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if key == "" || len(key) > 2*maxName || strings.Trim(key, letters+digits+"._-") != "" {
			return fmt.Errorf("settings: key %.80q: must be 1 to %d lower-case letters, digits and ._-", key, 2*maxName)
		}
	}
	return nil
}
