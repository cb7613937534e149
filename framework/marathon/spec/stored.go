package spec

import "encoding/json"

// LoadApp decodes an app that was accepted and stored earlier. It validates nothing, so that a
// release with stricter rules keeps the app running.
func LoadApp(id string, stored []byte) (*App, error) {
	a := NewApp(id)
	a.PortDefinitions = nil // a bridged app stores none
	if err := a.UnmarshalJSON(stored); err != nil {
		return nil, err
	}
	return a, nil
}

// LoadPod is LoadApp for a pod.
func LoadPod(stored []byte) (*App, error) {
	p := &Pod{}
	if err := json.Unmarshal(stored, p); err != nil {
		return nil, err
	}
	return p.app(), nil
}

// UnmarshalJSON reads what MarshalJSON writes.
func (v *Value) UnmarshalJSON(b []byte) error {
	*v = Value{}
	if len(b) > 0 && b[0] == '"' {
		return json.Unmarshal(b, &v.Text)
	}
	var ref struct{ Secret string }
	err := json.Unmarshal(b, &ref)
	v.Secret = ref.Secret
	return err
}

// UnmarshalJSON reads what MarshalJSON writes.
func (u *Unreachable) UnmarshalJSON(b []byte) error {
	if *u = (Unreachable{Disabled: string(b) == `"disabled"`}); u.Disabled {
		return nil
	}
	type plain Unreachable
	return json.Unmarshal(b, (*plain)(u))
}
