package envelope

import "slices"

// A Waiver exempts entries of a call's history from the checks of a replay. Each set has positions in
// the matching list of the Attempt.
type Waiver struct {
	// Steps, Waits and Cleanups need not be reached.
	Steps    ChildSet `json:"steps,omitempty"`
	Waits    ChildSet `json:"waits,omitempty"`
	Cleanups ChildSet `json:"cleanups,omitempty"`
	// Inputs has the steps that stand as they were stored, whatever input the code gives them.
	Inputs ChildSet `json:"inputs,omitempty"`
	// Fields has the keys that a program may drop from the call's values, at any depth; see FieldName.
	Fields []string `json:"fields,omitempty"`
}

// InputWaiver returns the Waiver by which the i-th step stands.
func InputWaiver(i int) *Waiver {
	w := new(Waiver)
	w.Inputs.Add(i)
	return w
}

// Merge adds the entries of another Waiver.
func (w *Waiver) Merge(other *Waiver) {
	w.Steps.merge(other.Steps)
	w.Waits.merge(other.Waits)
	w.Cleanups.merge(other.Cleanups)
	w.Inputs.merge(other.Inputs)
	for _, field := range other.Fields {
		if !slices.Contains(w.Fields, field) {
			w.Fields = append(w.Fields, field)
		}
	}
}

// Size returns the bytes of its entries. It accepts nil.
func (w *Waiver) Size() int {
	if w == nil {
		return 0
	}
	size := len(w.Steps) + len(w.Waits) + len(w.Cleanups) + len(w.Inputs)
	for _, field := range w.Fields {
		size += stringBytes + len(field)
	}
	return size
}

const (
	// maxWaiver bounds the Size of a Waiver in a Report.
	maxWaiver = MaxChildren / 4
	// stringBytes is what a string takes in a list, besides its text.
	stringBytes = 16
)
