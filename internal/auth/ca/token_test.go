package ca

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	bearerText = "meros_0123456789abcdef_00112233445566778899aabbccddeeff"
	joinText   = bearerText + "_00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff@m1:5050,[::1]:5050"
)

func TestParseToken(t *testing.T) {
	for _, text := range []string{bearerText, joinText} {
		token, err := ParseToken("\ufeff" + strings.ToUpper(text) + "\r\n")
		require.NoError(t, err)
		require.Equal(t, text, token.String())
	}
	for _, text := range []string{"", "meros_", bearerText[1:], bearerText[:len(bearerText)-1], bearerText + "0", bearerText + "@m1:5050",
		strings.Replace(bearerText, "4455", "44g5", 1), strings.Split(joinText, "@")[0], joinText + ",", joinText + ",m2", joinText + ",a/b:1",
		joinText + ",m2:65536", joinText + strings.Repeat(",m:1", MaxToken)} {
		_, err := ParseToken(text)
		require.ErrorIs(t, err, ErrMalformedToken, "%.200q", text)
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(bearerText)
	f.Add(joinText)
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err != nil {
			return
		}
		again, err := ParseToken(token.String())
		require.NoError(t, err)
		require.Equal(t, token, again)
		require.True(t, IsID(token.ID))
		require.Equal(t, token.Pin == "", len(token.Masters) == 0)
	})
}

func TestCheckHostRefusesGroups(t *testing.T) {
	for _, host := range []string{"master.meros", "ADMIN.Meros", "master.meros.", "*.meros", "*", "", "0.0.0.0", "a b", "a\x00.example"} {
		require.Error(t, CheckHost(host), "%q", host)
	}
	for _, host := range []string{"meros", "Node-1.example.com", "10.0.0.1", "::1"} {
		require.NoError(t, CheckHost(host))
	}
}
