package message

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A Machine names the slaves of one host for maintenance. At least one field is set. The JSON
// names here and in Window are a stored format.
type Machine struct {
	Hostname string `json:"hostname,omitempty"` // in lower case
	IP       string `json:"ip,omitempty"`       // in canonical form
}

// String returns the host name, the IP address, or both.
func (m Machine) String() string {
	if m.Hostname != "" && m.IP != "" {
		return m.Hostname + " (" + m.IP + ")"
	}
	return m.Hostname + m.IP
}

// A Window is a span of time in which machines are planned to be out of service.
type Window struct {
	Machines []Machine     `json:"machines"`
	Start    time.Time     `json:"start"`
	Duration time.Duration `json:"nanoseconds,omitempty"` // zero: without end
}

// An InverseOffer asks a framework to leave a slave before its maintenance.
type InverseOffer struct {
	ID             offer.OfferID
	Slave          offer.SlaveID
	Address        string // of the slave
	Unavailability offer.Unavailability
}

// InverseOffers goes only to a framework that subscribed with Inverse.
type InverseOffers struct {
	Framework offer.FrameworkID
	Offers    []InverseOffer
	Rescinded []offer.OfferID
}

// AnswerInverse says whether a framework expects to leave in time. The answer binds nobody. The
// framework is asked again when Filter has run out, if it still holds resources on the slave.
type AnswerInverse struct {
	Offers []offer.OfferID
	Accept bool
	Filter offer.Filter
}

func (*InverseOffers) Kind() Kind { return KindInverseOffers }
func (*AnswerInverse) Kind() Kind { return KindAnswerInverse }
