package mesosv1

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// readResources takes resources in either format: with a stack of reservations, or with a role and at most one dynamic reservation, as clients without
// RESERVATION_REFINEMENT write them. To whom they are allotted is not read: that is whose offer it was.
func readResources(field string, list []*Resource) (resource.Resources, error) {
	items := make([]resource.Resource, 0, len(list))
	for i, r := range list {
		item, err := readResource(r)
		if err != nil {
			return nil, fmt.Errorf("%s[%d].%w", field, i, err)
		}
		items = append(items, item)
	}
	out, err := resource.New(items...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", field, err)
	}
	return out, nil
}

func readResource(r *Resource) (out resource.Resource, err error) {
	out.Name = r.GetName()
	switch r.GetType() {
	case Value_SCALAR:
		if out.Scalar, err = readScalar(r.GetScalar().GetValue()); err != nil {
			return out, fmt.Errorf("scalar: %w", err)
		}
	case Value_RANGES:
		out.Type = resource.RangesType
		for _, x := range r.GetRanges().GetRange() {
			out.Ranges = append(out.Ranges, resource.Range{Begin: x.GetBegin(), End: x.GetEnd()})
		}
	case Value_SET:
		out.Type, out.Set = resource.SetType, r.GetSet().GetItem()
	default:
		return out, fmt.Errorf("type %s: is not a resource type (allowed: SCALAR, RANGES, SET)", r.GetType())
	}
	switch {
	case r.ProviderId != nil:
		return out, errors.New("provider_id: is set, and there are no resource providers here")
	case len(r.Reservations) > 0:
		for _, v := range r.Reservations {
			out.Reservations = append(out.Reservations, readReservation(v, v.GetRole(), v.GetType() != Resource_ReservationInfo_STATIC))
		}
	case r.Reservation != nil:
		out.Reservations = []resource.Reservation{readReservation(r.Reservation, r.GetRole(), true)}
	case r.GetRole() != resource.AnyRole:
		out.Reservations = []resource.Reservation{{Type: resource.Static, Role: r.GetRole()}}
	}
	out.Revocable, out.Shared = r.Revocable != nil, r.Shared != nil
	if d := r.Disk; d != nil {
		if d.Source != nil {
			return out, errors.New("disk.source: is set, and slaves have one disk each")
		}
		if d.Persistence != nil {
			out.Volume = &resource.Volume{ID: d.Persistence.GetId(), Principal: d.Persistence.GetPrincipal(), ContainerPath: d.Volume.GetContainerPath(),
				ReadOnly: d.Volume.GetMode() == Volume_RO}
		}
	}
	return out, nil
}

// readScalar rounds to thousandths as Mesos does, but refuses an amount that would vanish. Noise
// from a client's float arithmetic around zero still counts as zero.
func readScalar(f float64) (resource.Scalar, error) {
	const noise = 1e-9
	s, err := resource.FromFloat(f)
	if err == nil && s == 0 && f > noise {
		return 0, fmt.Errorf("%v would be rounded to 0 (allowed: 0, or at least 0.001)", f)
	}
	return s, err
}

func readReservation(v *Resource_ReservationInfo, role string, dynamic bool) resource.Reservation {
	out := resource.Reservation{Role: role, Principal: v.GetPrincipal(), Labels: readLabels(v.GetLabels())}
	if dynamic {
		out.Type = resource.Dynamic
	}
	return out
}

// writeResources shows resources to a framework: with refined, their reservations are a stack. Role is to whom they are allotted; empty: to nobody.
func writeResources(rs resource.Resources, role string, refined bool) []*Resource {
	out := make([]*Resource, 0, len(rs))
	for i := range rs {
		r := &rs[i]
		w := &Resource{Name: &r.Name}
		switch r.Type {
		case resource.RangesType:
			w.Type, w.Ranges = Value_RANGES.Enum(), writeRanges(r.Ranges)
		case resource.SetType:
			w.Type, w.Set = Value_SET.Enum(), &Value_Set{Item: r.Set}
		default:
			w.Type, w.Scalar = Value_SCALAR.Enum(), writeScalar(r.Scalar)
		}
		if role != "" {
			w.AllocationInfo = &Resource_AllocationInfo{Role: &role}
		}
		writeReservations(w, r, refined)
		if v := r.Volume; v != nil {
			mode := Volume_RW
			if v.ReadOnly {
				mode = Volume_RO
			}
			w.Disk = &Resource_DiskInfo{Persistence: &Resource_DiskInfo_Persistence{Id: &v.ID, Principal: text(v.Principal)},
				Volume: &Volume{ContainerPath: &v.ContainerPath, Mode: &mode}}
		}
		if r.Revocable {
			w.Revocable = &Resource_RevocableInfo{}
		}
		if r.Shared {
			w.Shared = &Resource_SharedInfo{}
		}
		out = append(out, w)
	}
	return out
}

func writeReservations(w *Resource, r *resource.Resource, refined bool) {
	if !refined {
		w.Role = proto.String(r.Role())
		if n := len(r.Reservations); n > 0 && r.Reservations[n-1].Type == resource.Dynamic {
			v := &r.Reservations[n-1]
			w.Reservation = &Resource_ReservationInfo{Principal: text(v.Principal), Labels: writeLabels(v.Labels)}
		}
		return
	}
	for i := range r.Reservations {
		v, kind := &r.Reservations[i], Resource_ReservationInfo_STATIC
		if v.Type == resource.Dynamic {
			kind = Resource_ReservationInfo_DYNAMIC
		}
		w.Reservations = append(w.Reservations, &Resource_ReservationInfo{Type: &kind, Role: &v.Role, Principal: text(v.Principal), Labels: writeLabels(v.Labels)})
	}
}

func writeScalar(s resource.Scalar) *Value_Scalar {
	return &Value_Scalar{Value: proto.Float64(s.Float())}
}

func writeRanges(rs resource.Ranges) *Value_Ranges {
	out := &Value_Ranges{}
	for _, r := range rs {
		out.Range = append(out.Range, &Value_Range{Begin: proto.Uint64(r.Begin), End: proto.Uint64(r.End)})
	}
	return out
}

// readQuantities takes amounts by name.
func readQuantities(m map[string]*Value_Scalar) (resource.Quantities, error) {
	items := make([]resource.Quantity, 0, len(m))
	for name, v := range m {
		amount, err := readScalar(v.GetValue())
		if err != nil {
			return nil, fmt.Errorf("%.60q: %w", name, err)
		}
		items = append(items, resource.Quantity{Name: name, Amount: amount})
	}
	return resource.NewQuantities(items...)
}

func readLabels(l *Labels) (out []resource.Label) {
	for _, x := range l.GetLabels() {
		out = append(out, resource.Label{Key: x.GetKey(), Value: x.GetValue()})
	}
	return out
}

func writeLabels(list []resource.Label) *Labels {
	if len(list) == 0 {
		return nil
	}
	out := &Labels{}
	for i := range list {
		out.Labels = append(out.Labels, &Label{Key: &list[i].Key, Value: &list[i].Value})
	}
	return out
}

func writeAttributes(list []offer.Attribute) []*Attribute {
	out := make([]*Attribute, 0, len(list))
	for i := range list {
		a := &list[i]
		w := &Attribute{Name: &a.Name}
		switch {
		case a.Scalar != nil:
			w.Type, w.Scalar = Value_SCALAR.Enum(), writeScalar(*a.Scalar)
		case len(a.Ranges) > 0:
			w.Type, w.Ranges = Value_RANGES.Enum(), writeRanges(a.Ranges)
		default:
			w.Type, w.Text = Value_TEXT.Enum(), &Value_Text{Value: &a.Text}
		}
		out = append(out, w)
	}
	return out
}

// text is a text that is not there when it is empty.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
