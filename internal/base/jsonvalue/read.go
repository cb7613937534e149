package jsonvalue

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
)

// Read is Unmarshal, and also returns the keys that into's type has dropped. Text without unknown keys
// is decoded once. A type with its own UnmarshalJSON drops nothing that Read could see.
func Read(text []byte, into any) ([]Drop, error) {
	hasUnknown, err := decodeKnown(text, into)
	if hasUnknown {
		err = findHiddenError(text, into)
	}
	if err != nil {
		return nil, err
	}
	restoreAll(text, into)
	if !hasUnknown {
		return nil, nil
	}

	f := dropFinder{typ: reflect.TypeOf(into).Elem()}
	var given, kept any
	again, _ := json.Marshal(into)
	_ = json.Unmarshal(text, &given)
	_ = json.Unmarshal(again, &kept) // without it, every key is looked up
	f.compare(given, kept, nil)
	return f.drops, nil
}

// findHiddenError tries a new value first, since a user's method might add to one that it has filled.
func findHiddenError(text []byte, into any) error {
	if json.Unmarshal(text, reflect.New(reflect.TypeOf(into).Elem()).Interface()) == nil {
		return nil
	}
	return json.Unmarshal(text, into) // it may need what into holds, such as an embedded pointer
}

// A strictDecoder is reused, which makes it as cheap as json.Unmarshal.
type strictDecoder struct {
	*json.Decoder
	text bytes.Reader
}

var strictDecoders = sync.Pool{New: func() any {
	d := new(strictDecoder)
	d.Decoder = json.NewDecoder(&d.text)
	d.DisallowUnknownFields()
	return d
}}

// maxPooledText bounds the buffer that a pooled decoder keeps.
const maxPooledText = 256 << 10

// decodeKnown is json.Unmarshal, but reports whether text has an unknown key, which hides later errors.
func decodeKnown(text []byte, into any) (hasUnknown bool, err error) {
	d := strictDecoders.Get().(*strictDecoder)
	d.text.Reset(text)
	start := d.InputOffset()
	err = d.Decode(into)
	hasUnknown = err != nil && strings.HasPrefix(err.Error(), "json: unknown field ") // it has no type

	if complete := (err == nil || hasUnknown) && d.InputOffset()-start == int64(len(text)); !complete {
		// A Decoder stops after one value, and has other words for text that is cut short.
		if invalid := json.Unmarshal(text, new(json.RawMessage)); invalid != nil {
			return false, invalid
		}
	} else if len(text) <= maxPooledText && !shapeOf(reflect.TypeOf(into)).mayKeepText {
		d.text.Reset(nil)
		strictDecoders.Put(d)
	}

	if hasUnknown {
		return true, nil
	}
	return false, err
}
