package mastercore

import (
	"encoding/binary"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// appendDiscovery packs a task's discovery info, the last part of its description. It takes about
// 20 bytes for one port, and none if there is no info.
func appendDiscovery(dst []byte, t *offer.Task) []byte {
	d := t.Discovery
	if d == nil {
		return dst
	}
	dst = append(dst, byte(d.Visibility))
	dst = appendName(dst, d.Name, t.Name)
	for _, s := range [...]string{d.Environment, d.Location, d.Version} {
		dst = appendString(dst, s)
	}
	dst = appendPlainLabels(dst, d.Labels)
	dst = binary.AppendUvarint(dst, uint64(len(d.Ports)))
	for i := range d.Ports {
		p := &d.Ports[i]
		dst = binary.AppendUvarint(dst, uint64(p.Number))
		dst = appendString(appendString(dst, p.Name), p.Protocol)
		dst = appendPlainLabels(dst, p.Labels)
	}
	return dst
}

// cutDiscovery is the reverse of appendDiscovery for a task of this name.
func cutDiscovery(packed, task string) *offer.Discovery {
	if packed == "" {
		return nil
	}
	d := &offer.Discovery{Visibility: offer.Visibility(packed[0])}
	d.Name, packed = cutName(packed[1:], task)
	for _, s := range [...]*string{&d.Environment, &d.Location, &d.Version} {
		*s, packed, _ = cutString(packed)
	}
	d.Labels, packed = cutPlainLabels(packed)
	n, packed := cutNumber(packed)
	for ; n > 0; n-- {
		var p offer.DiscoveryPort
		var number uint64
		number, packed = cutNumber(packed)
		p.Number = uint16(number)
		p.Name, packed, _ = cutString(packed)
		p.Protocol, packed, _ = cutString(packed)
		p.Labels, packed = cutPlainLabels(packed)
		d.Ports = append(d.Ports, p)
	}
	return d
}

// appendPlainLabels writes labels without the table of those that repeat.
func appendPlainLabels(dst []byte, labels []resource.Label) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(labels)))
	for _, l := range labels {
		dst = appendString(appendString(dst, l.Key), l.Value)
	}
	return dst
}

func cutPlainLabels(packed string) (out []resource.Label, rest string) {
	n, rest := cutNumber(packed)
	for ; n > 0; n-- {
		var l resource.Label
		l.Key, rest, _ = cutString(rest)
		l.Value, rest, _ = cutString(rest)
		out = append(out, l)
	}
	return out, rest
}
