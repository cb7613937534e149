package mesosv1

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func readMachines(field string, list []*MachineID) (out []message.Machine, err error) {
	for i, id := range list {
		m := message.Machine{Hostname: strings.ToLower(id.GetHostname())}
		if id.GetIp() != "" {
			ip, err := netip.ParseAddr(id.GetIp())
			if err != nil {
				return nil, fmt.Errorf("%s[%d].ip %.60q: is not an IP address", field, i, id.GetIp())
			}
			m.IP = ip.Unmap().String()
		}
		out = append(out, m)
	}
	return out, nil
}

func machinesChange(verb message.Verb, list []*MachineID) (m message.Operate, err error) {
	m.Verb = verb
	m.Machines, err = readMachines("machines", list)
	return m, err
}

func (s *Schedule) change() (message.Operate, error) {
	m := message.Operate{Verb: message.VerbSchedule}
	for i, w := range s.GetWindows() {
		machines, err := readMachines(fmt.Sprintf("windows[%d].machine_ids", i), w.GetMachineIds())
		if err != nil {
			return m, err
		}
		u := w.GetUnavailability()
		m.Windows = append(m.Windows, message.Window{Machines: machines, Start: time.Unix(0, u.GetStart().GetNanoseconds()).UTC(),
			Duration: time.Duration(u.GetDuration().GetNanoseconds())})
	}
	return m, nil
}

// MachineOf converts a machine.
func MachineOf(m message.Machine) *MachineID {
	return &MachineID{Hostname: text(m.Hostname), Ip: text(m.IP)}
}

// ScheduleOf converts a maintenance schedule.
func ScheduleOf(windows []message.Window) *Schedule {
	out := &Schedule{}
	for _, w := range windows {
		window := &Window{Unavailability: writeUnavailability(&offer.Unavailability{Start: w.Start, Duration: w.Duration})}
		for _, m := range w.Machines {
			window.MachineIds = append(window.MachineIds, MachineOf(m))
		}
		out.Windows = append(out.Windows, window)
	}
	return out
}

func writeUnavailability(u *offer.Unavailability) *Unavailability {
	if u == nil {
		return nil
	}
	out := &Unavailability{Start: TimeOf(u.Start)}
	if u.Duration > 0 {
		out.Duration = &DurationInfo{Nanoseconds: proto.Int64(int64(u.Duration))}
	}
	return out
}

// InverseOfferOf converts an inverse offer. It lists no resources, which means all on the slave.
func InverseOfferOf(framework offer.FrameworkID, o message.InverseOffer) *InverseOffer {
	return &InverseOffer{Id: &OfferID{Value: new(string(o.ID))}, FrameworkId: &FrameworkID{Value: new(string(framework))},
		AgentId: agent(o.Slave), Url: slaveURL(o.Address), Unavailability: writeUnavailability(&o.Unavailability)}
}

func inverseEvents(m *message.InverseOffers) (out []*Event) {
	for _, id := range m.Rescinded {
		out = append(out, &Event{Type: Event_RESCIND_INVERSE_OFFER.Enum(),
			RescindInverseOffer: &Event_RescindInverseOffer{InverseOfferId: &OfferID{Value: new(string(id))}}})
	}
	offers := &Event_InverseOffers{}
	for _, o := range m.Offers {
		offers.InverseOffers = append(offers.InverseOffers, InverseOfferOf(m.Framework, o))
	}
	if len(m.Offers) > 0 {
		out = append(out, &Event{Type: Event_INVERSE_OFFERS.Enum(), InverseOffers: offers})
	}
	return out
}
