package spec

import (
	"encoding/json"
	"errors"
	"strings"
)

// UnmarshalJSON overwrites the fields that the JSON has, and notes them as deliberate for
// [App.ValidateLiterals]. Unlike [ReadApp], it validates nothing and ignores unknown fields.
//
// A struct that embeds an App inherits this method, so it needs one of its own to decode other fields.
func (a *App) UnmarshalJSON(b []byte) error {
	if a == nil {
		return errors.New("spec: cannot decode into a nil *App; give the struct that embeds it its own UnmarshalJSON")
	}
	type plain App
	if err := json.Unmarshal(b, (*plain)(a)); err != nil {
		return err
	}

	var fields map[string]view // few apps need them
	a.markDeliberate(func(field string) bool {
		if fields == nil {
			_ = json.Unmarshal(b, &fields) // it is an object or null
		}
		for name, value := range fields { // map order does not affect the result
			if strings.EqualFold(name, field) && string(value) != "null" {
				return true
			}
		}
		return false
	})
	return nil
}

// The methods below apply the REST API's defaults, or a field that the JSON leaves out would count as a
// deliberate zero.

// UnmarshalJSON decodes a health check. Omitted fields get their defaults.
func (h *HealthCheck) UnmarshalJSON(b []byte) error {
	type plain HealthCheck
	*h = defaultHealthCheck
	return json.Unmarshal(b, (*plain)(h))
}

// UnmarshalJSON decodes a check. Omitted times get their defaults.
func (c *Check) UnmarshalJSON(b []byte) error {
	type plain Check
	if *c == (Check{}) {
		*c = defaultCheck
	}
	return json.Unmarshal(b, (*plain)(c))
}

// UnmarshalJSON decodes a Fetch. Extract defaults to true.
func (f *Fetch) UnmarshalJSON(b []byte) error {
	type plain Fetch
	*f = Fetch{Extract: true}
	return json.Unmarshal(b, (*plain)(f))
}

// UnmarshalJSON decodes a strategy. If s is zero, omitted capacities get their default of 1.
func (s *UpgradeStrategy) UnmarshalJSON(b []byte) error {
	type plain UpgradeStrategy
	if *s == (UpgradeStrategy{}) && string(b) != "null" {
		*s = UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1}
	}
	return json.Unmarshal(b, (*plain)(s))
}
