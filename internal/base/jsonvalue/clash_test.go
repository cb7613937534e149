package jsonvalue

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type (
	Buyer   struct{ ID, Name string }
	Seller  struct{ ID string }
	Shipper struct{ Seller }
	Insurer struct{ Seller }
	Opened  struct{ time.Time }
	Closed  struct{ time.Time }

	twoIDs struct {
		Buyer
		Seller
	}
	stamped struct {
		time.Time
		Note string
	}
	// keptStamp has methods that keep both fields.
	keptStamp struct {
		time.Time
		Note string
	}
	keptForm struct {
		At   time.Time
		Note string
	}
)

func (k keptStamp) MarshalJSON() ([]byte, error) { return json.Marshal(keptForm{k.Time, k.Note}) }

func (k *keptStamp) UnmarshalJSON(text []byte) error {
	var form keptForm
	err := json.Unmarshal(text, &form)
	*k = keptStamp{form.At, form.Note}
	return err
}

func TestCheckFields(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	seller := Seller{"s"}
	for name, c := range map[string]struct {
		value any
		lost  string
	}{
		"two IDs":   {twoIDs{Buyer{ID: "b"}, seller}, "Buyer.ID"},
		"in a list": {struct{ All map[string][]*twoIDs }{map[string][]*twoIDs{"a": {{Seller: seller}}}}, "ID of jsonvalue.twoIDs"},
		"one type twice": {struct {
			Shipper
			Insurer
		}{Insurer: Insurer{seller}}, ".Seller.ID"},
		"a deeper neighbour": {struct {
			Buyer
			*Shipper
		}{Shipper: &Shipper{seller}}, "Shipper.Seller.ID"},
		"beside a time":        {stamped{noon, "n"}, "field Note"},
		"behind a pointer":     {&struct{ At *stamped }{&stamped{noon, "n"}}, "field Note"},
		"beside a deeper time": {struct{ stamped }{stamped{noon, "n"}}, "stamped.Note"},
		"two times": {struct {
			Opened
			Closed
		}{Opened{noon}, Closed{noon}}, "Opened.Time"},
		"beside an omitted time": {struct {
			time.Time `json:"-"`
			Note      string
		}{Note: "n"}, "field Note"},

		"only a time":     {Opened{noon}, ""},
		"its own methods": {keptStamp{noon, "n"}, ""},
		"overridden": {struct {
			Buyer
			ID int
		}{Buyer{ID: "b"}, 1}, ""},
		"hidden by its key": {struct {
			Buyer
			Secret *struct{} `json:"Name,omitempty"`
		}{Buyer: Buyer{Name: "b"}}, ""},
		"tagged": {struct {
			Buyer  `json:"buyer"`
			Seller `json:"seller"`
		}{Buyer{ID: "b"}, seller}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, err := range []error{CheckFields(c.value), CheckFieldsOfType(reflect.TypeOf(c.value))} {
				if c.lost == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.lost)
				}
			}
		})
	}

	require.NoError(t, CheckFields(twoIDs{Buyer: Buyer{Name: "b"}}), "nothing that is set is lost")
	require.ErrorContains(t, CheckFields([]any{1, stamped{noon, "n"}}), "field Note")
}

func TestCheckFields_DoesNotAllocateWithoutSuspects(t *testing.T) {
	var value any = &struct {
		Buyer
		Times []Opened
		Any   any
	}{Times: make([]Opened, 3), Any: 1}
	require.Zero(t, testing.AllocsPerRun(10, func() { _ = CheckFields(value) }))
}
