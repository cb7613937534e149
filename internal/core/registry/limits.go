package registry

import (
	"fmt"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Limits that every master applies alike. They are part of the meaning of the log, so changing one
// needs a new feature level.
const (
	MaxKeys        = 65536  // idempotency keys that are remembered
	MaxCommands    = 4096   // commands in one entry
	MaxSlaves      = 200000 // slaves on record, in any state
	MaxGone        = 100000 // ids of gone slaves that are remembered after they were pruned
	MaxFrameworks  = 20000  // frameworks that are not retired
	MaxRoles       = 20000  // roles with a weight or quota of their own
	MaxRecordBytes = offer.MaxDescription
	MaxCountDown   = 2048 // frameworks in one CountDown
	MaxPrune       = 4096 // slaves in one PruneSlaves

	maxText       = offer.MaxText
	maxName       = offer.MaxID
	maxAttributes = 1024
)

func refuse(r offer.Reason, format string, args ...any) *offer.Refusal {
	return offer.Refuse(r, fmt.Sprintf(format, args...))
}

func invalid(field, value, want string) *offer.Refusal {
	return offer.Refuse(offer.ReasonInvalidField, textcheck.Invalid(field, value, want))
}

// ValidateSlave returns why the registry would refuse a slave's description, or nil.
func ValidateSlave(s *offer.Slave) *offer.Refusal {
	for _, f := range [...]struct {
		name, value string
		limit       int
	}{{"hostname", s.Hostname, maxName}, {"address", s.Address, maxText}, {"version", s.Version, maxName},
		{"domain.region", s.Domain.Region, maxName}, {"domain.zone", s.Domain.Zone, maxName}} {
		if bad := offercheck.ValidateText(f.name, f.value, f.limit); bad != nil {
			return bad
		}
	}
	if err := s.Resources.Validate(resource.Limits{}); err != nil {
		return refuse(offer.ReasonInvalidField, "%v", err)
	}
	if len(s.Attributes) > maxAttributes {
		return refuse(offer.ReasonTooLarge, "attributes: %d are more than the allowed %d", len(s.Attributes), maxAttributes)
	}
	size := len(s.Hostname) + len(s.Address) + len(s.Version) + len(s.Resources.AppendKey(nil))
	for i := range s.Attributes {
		a := &s.Attributes[i]
		if bad := checkAttribute(a); bad != nil {
			return bad
		}
		size += len(a.Name) + len(a.Text) + 16*len(a.Ranges) + 8
	}
	if size > MaxRecordBytes {
		return refuse(offer.ReasonTooLarge, "slave: %d bytes are more than the allowed %d", size, MaxRecordBytes)
	}
	return nil
}

func checkAttribute(a *offer.Attribute) *offer.Refusal {
	if a.Name == "" {
		return invalid("attribute.name", "", "must not be empty")
	}
	if bad := offercheck.ValidateText("attribute.name", a.Name, maxName); bad != nil {
		return bad
	}
	if bad := offercheck.ValidateText("attribute "+a.Name, a.Text, maxText); bad != nil {
		return bad
	}
	if a.Scalar != nil && (a.Text != "" || a.Ranges != nil) || a.Text != "" && a.Ranges != nil {
		return invalid("attribute", a.Name, "must have one of text, scalar and ranges")
	}
	return nil
}
