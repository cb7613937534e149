package jsonvalue

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/fieldname"
)

type audit struct{ Author string }

type purchase struct {
	*audit
	ID      int
	Amount  int       `json:"amount"`
	Coupon  string    `json:"coupon,omitempty"`
	Comment string    `json:",omitzero"`
	Date    time.Time `json:"date,omitempty"`
	From    address   `json:",omitzero"`
	To      *address
	Stops   []address
	ByName  map[string]address
	Extra   any
	Own     restored
	Parts   []purchase
}

func newPurchase() *purchase { return &purchase{audit: new(audit)} }

func TestRead_NamesWhatItDrops(t *testing.T) {
	for text, want := range map[string][]string{
		`{"amount":5,"Lang":"de"}`:                    {"Lang"},
		`{"B":1,"A":[0],"Author":"ann"}`:              {"A", "B"},
		`{"A":0,"B":"","Stops":[{"C":null,"Zip":1}]}`: {"Zip"},
		`{"ByName":{"a\\":{"Zip":0.5}}}`:              {"Zip"},
		`{"Tags":{"x":{}}}`:                           {"Tags"},
		`{"From":{"Zip":1}}`:                          {"Zip"},
		`{"From":{"City":""},"Lang":"de"}`:            {"Lang"},
		`{"Own":{"new":5},"Lang":"de"}`:               {"Lang"},

		`{"A":0,"B":"","AMOUNT":5,"C":[ ],"D":false,"E":-0.0}`: nil,
		`{"When":"0001-01-01T00:00:00Z","To":{"E":{}}}`:        nil,
		` {"Extra":{"new":5},"Own":{"new":5},"A":null} `:       nil,
		`null`: nil,
	} {
		dropped, err := Read([]byte(text), newPurchase())
		require.NoError(t, err, text)
		var keys []string
		for _, d := range dropped {
			keys = append(keys, d.Key)
		}
		assert.Equal(t, want, keys, text)
	}
}

// The reused decoder must carry nothing over, although a number ends only with its text.
func TestRead_NumbersInARow(t *testing.T) {
	for i := range 3 {
		var n int
		_, err := Read([]byte{'1' + byte(i)}, &n)
		require.NoError(t, err)
		require.Equal(t, i+1, n)
	}
}

type computed struct{ Cents int }

func (c computed) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]int{"Cents": c.Cents, "Euros": c.Cents / 100})
}

func TestRead_KeepsAComputedKey(t *testing.T) {
	dropped, err := Read([]byte(`{"Cents":700,"Euros":7}`), new(computed))
	require.NoError(t, err)
	assert.Empty(t, dropped)
}

// keeper breaks the rule of json.Unmarshaler, which json.Unmarshal forgives.
type keeper []byte

func (k *keeper) UnmarshalJSON(text []byte) error {
	*k = text
	return nil
}

func TestRead_DoesNotReuseTextThatAValueKeeps(t *testing.T) {
	var first, second struct{ K keeper }
	_, err := Read([]byte(`{"K":"first"}`), &first)
	require.NoError(t, err)
	_, err = Read([]byte(`{"K":"other"}`), &second)
	require.NoError(t, err)
	assert.Equal(t, `"first"`, string(first.K))
}

func TestCheckReplaced(t *testing.T) {
	for text, want := range map[string]string{
		`{"ammount":5}`:                  `"ammount", and lacks "amount"`,
		`{"\u0061mont":5}`:               `"amont"`,
		`{"autor":"ann"}`:                `"autor"`,
		`{"stops":[{},{"Stret":"a"}]}`:   `"Stret"`,
		`{"ByName":{"a":{"Citty":"b"}}}`: `"Citty"`,

		`{"AMOUNT":5,"ammount":5}`:            "",
		`{"ammount":5,"amount":null}`:         "",
		`{"amnt":5,"ip":1}`:                   "",
		`{"cupon":"a","Coment":"b","data":1}`: "",
		`{"Extra":{"ammount":5},"new":1}`:     "",
		`{"currency":{"ammount":5}}`:          "",
	} {
		dropped, err := Read([]byte(text), newPurchase())
		require.NoError(t, err)
		if err = CheckReplaced(dropped, fieldname.IsNearMiss); want == "" {
			assert.NoError(t, err, text)
		} else {
			assert.ErrorContains(t, err, want, text)
		}
	}
}

// Read accepts what Unmarshal accepts and gives the same value, and its own output drops nothing.
func FuzzRead(f *testing.F) {
	for _, text := range []string{``, `{`, `{} x`, `{}{}`, `7`, `{"amount":"5"}`, `{"new":1,"amount":"5"}`, `{"new":1} x`, `[{"To":3}]`,
		`{"Stops":[{"City":"\\\""}],"x":[1e3,true,{"":[]}],"ID":-1,"Extra":9007199254740993}`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, want := newPurchase(), newPurchase()
		_, err := Read([]byte(text), got)
		if Unmarshal([]byte(text), want) != nil {
			require.Error(t, err)
			return
		}
		require.NoError(t, err)
		require.Equal(t, want, got)

		again, err := json.Marshal(got)
		if err != nil {
			return
		}
		dropped, _ := Read(again, newPurchase())
		require.Empty(t, dropped)
	})
}
