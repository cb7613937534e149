package mesosv1

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// appendJSON writes a message as Mesos does, which is not how protojson does it: numbers of 64 bits are numbers and not strings, fields have their
// names of the .proto files, and one that is not set is there with its default if it has one and is not deprecated.
func appendJSON(b []byte, m protoreflect.Message) []byte {
	b = append(b, '{')
	first := true
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) && (!f.HasDefault() || deprecated(f)) {
			continue
		}
		if !first {
			b = append(b, ',')
		}
		first = false
		b = append(appendText(b, string(f.Name())), ':')
		b = appendField(b, f, m.Get(f))
	}
	return append(b, '}')
}

func appendField(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch {
	case f.IsMap():
		return appendMap(b, f.MapValue(), v.Map())
	case f.IsList():
		b = append(b, '[')
		for i, list := 0, v.List(); i < list.Len(); i++ {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(b, f, list.Get(i))
		}
		return append(b, ']')
	}
	return appendValue(b, f, v)
}

func deprecated(f protoreflect.FieldDescriptor) bool {
	o, ok := f.Options().(*descriptorpb.FieldOptions)
	return ok && o.GetDeprecated()
}

// appendMap writes a map, all of whose keys are texts here, in their order.
func appendMap(b []byte, f protoreflect.FieldDescriptor, m protoreflect.Map) []byte {
	var keys []string
	m.Range(func(k protoreflect.MapKey, _ protoreflect.Value) bool {
		keys = append(keys, k.String())
		return true
	})
	slices.Sort(keys)
	b = append(b, '{')
	for i, k := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendText(b, k), ':')
		b = appendValue(b, f, m.Get(protoreflect.ValueOfString(k).MapKey()))
	}
	return append(b, '}')
}

func appendValue(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return appendJSON(b, v.Message())
	case protoreflect.StringKind:
		return appendText(b, v.String())
	case protoreflect.BytesKind:
		return appendText(b, base64.StdEncoding.EncodeToString(v.Bytes()))
	case protoreflect.BoolKind:
		return strconv.AppendBool(b, v.Bool())
	case protoreflect.EnumKind:
		if name := f.Enum().Values().ByNumber(v.Enum()); name != nil {
			return appendText(b, string(name.Name()))
		}
		return strconv.AppendInt(b, int64(v.Enum()), 10)
	case protoreflect.DoubleKind:
		if x := v.Float(); !math.IsInf(x, 0) && !math.IsNaN(x) {
			return strconv.AppendFloat(b, x, 'f', -1, 64)
		}
		return append(b, "null"...) // JSON has no such numbers, and nothing here comes to one
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind:
		return strconv.AppendUint(b, v.Uint(), 10)
	}
	return strconv.AppendInt(b, v.Int(), 10)
}

func appendText(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			text, _ := json.Marshal(s) // a string always has a form
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

// A Joiner writes a message that is never whole in memory: of parts of one type, which add up to it. What a part adds to a list must come before anything
// that the list does not belong to, and the messages that hold lists have no fields with defaults.
type Joiner struct {
	Media  Media
	levels []level
}

// A level is an object of JSON that is not at its end.
type level struct {
	open   protoreflect.FieldDescriptor // a list or an object in it that is not at its end either
	filled bool
	empty  []protoreflect.FieldDescriptor // its lists that have no element so far
}

func newLevel(d protoreflect.MessageDescriptor) (l level) {
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); f.IsList() {
			l.empty = append(l.empty, f)
		}
	}
	return l
}

// end closes the object, with [] for each empty list: clients iterate without looking first.
func (l *level) end(dst []byte) []byte {
	for i, f := range l.empty {
		if l.filled || i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendText(dst, string(f.Name())), ":[]"...)
	}
	return append(dst, '}')
}

// Append appends the next part.
func (j *Joiner) Append(dst []byte, part proto.Message) []byte {
	if j.Media == Protobuf { // what is written twice is merged by whoever reads it
		dst, _ = proto.MarshalOptions{AllowPartial: true}.MarshalAppend(dst, part) // only a text of a later version of the language can fail
		return dst
	}
	if j.levels == nil {
		dst, j.levels = append(dst, '{'), []level{{}}
	}
	return j.join(dst, part.ProtoReflect(), 0)
}

// End appends what is missing after the last part.
func (j *Joiner) End(dst []byte) []byte {
	if j.levels == nil {
		return dst
	}
	return append(j.close(dst, 0), '}')
}

func (j *Joiner) join(dst []byte, m protoreflect.Message, depth int) []byte {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) {
			continue
		}
		v, goesOn := m.Get(f), j.levels[depth].open == f
		if !goesOn {
			dst = j.close(dst, depth)
			if j.levels[depth].filled {
				dst = append(dst, ',')
			}
			j.levels[depth].filled = true
			j.levels[depth].empty = slices.DeleteFunc(j.levels[depth].empty, func(list protoreflect.FieldDescriptor) bool { return list == f })
			dst = append(appendText(dst, string(f.Name())), ':')
		}
		switch {
		case f.IsList():
			for i, list := 0, v.List(); i < list.Len(); i++ {
				if goesOn || i > 0 {
					dst = append(dst, ',')
				} else {
					dst = append(dst, '[')
				}
				dst = appendValue(dst, f, list.Get(i))
			}
			j.levels[depth].open = f
		case f.Message() != nil && !f.IsMap():
			if !goesOn {
				dst = append(dst, '{')
				j.levels[depth].open = f
				j.levels = append(j.levels, newLevel(f.Message()))
			}
			dst = j.join(dst, v.Message(), depth+1)
		default:
			dst = appendField(dst, f, v)
		}
	}
	return dst
}

// close ends what is open in the object at depth.
func (j *Joiner) close(dst []byte, depth int) []byte {
	for i := len(j.levels) - 1; i >= depth; i-- {
		if f := j.levels[i].open; f != nil && f.IsList() {
			dst = append(dst, ']')
		} else if f != nil {
			dst = j.levels[i+1].end(dst)
		}
		j.levels[i].open = nil
	}
	j.levels = j.levels[:depth+1]
	return dst
}
