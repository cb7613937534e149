package cmdutil

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/base/settings"
)

const contextFixture = "testdata/contexts/config.yaml"

// resolved returns the connection that a command would use. It connects to nothing.
func resolved(args ...string) (*MasterFlags, error) {
	f, cmd := &MasterFlags{}, &cobra.Command{Use: "tasks"}
	f.Add(cmd)
	if err := cmd.ParseFlags(args); err != nil {
		return nil, err
	}
	return f, ApplyConnectionSettings(cmd)
}

func TestContextPrecedence(t *testing.T) {
	prod := MasterFlags{Addresses: []string{"192.0.2.1:5050", "192.0.2.2:5050"},
		TLS: TLSFlags{CA: "/etc/meros/ca.pem", Cert: "testdata/contexts/alice.pem", Key: "testdata/contexts/alice.key", Domain: "meros"}}
	but := func(change func(*MasterFlags)) MasterFlags { f := prod; change(&f); return f }
	lab := MasterFlags{Addresses: []string{"192.0.2.9:5050"}, TLS: TLSFlags{Insecure: true}}
	other := MasterFlags{Addresses: []string{"other:1"}}
	for name, test := range map[string]struct {
		env, args string
		want      MasterFlags
	}{
		"current context":          {"", "", prod},
		"context by variable":      {"MEROS_CONTEXT=lab", "", lab},
		"context by flag":          {"MEROS_CONTEXT=prod MEROS_MASTER=other:1 MEROS_TOKEN=t", "--context lab", lab},
		"variable before context":  {"MEROS_TLS_CA=env.pem", "", but(func(f *MasterFlags) { f.TLS.CA = "env.pem" })},
		"flag before variable":     {"MEROS_TLS_CA=env.pem", "--tls-ca flag.pem", but(func(f *MasterFlags) { f.TLS.CA = "flag.pem" })},
		"one of its masters":       {"", "--master 192.0.2.2:5050", but(func(f *MasterFlags) { f.Addresses = prod.Addresses[1:] })},
		"another cluster by flag":  {"", "--master other:1", other},
		"another by variable":      {"MEROS_MASTER=other:1", "", other},
		"another with its context": {"", "--master other:1 --context prod", but(func(f *MasterFlags) { f.Addresses = other.Addresses })},
		"token replaces identity":  {"MEROS_TOKEN=t", "", but(func(f *MasterFlags) { f.Token, f.TLS.Cert, f.TLS.Key = "t", "", "" })},
		"flag replaces token":      {"MEROS_TOKEN=t", "--token-file f", but(func(f *MasterFlags) { f.TokenFile, f.TLS.Cert, f.TLS.Key = "f", "", "" })},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("MEROS_CONFIG", contextFixture)
			for _, variable := range strings.Fields(test.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			got, err := resolved(strings.Fields(test.args)...)
			require.NoError(t, err)
			got.learner = nil // not a flag
			require.Equal(t, test.want, *got)
		})
	}
}

func TestContextFileKeepsItsFormat(t *testing.T) {
	t.Parallel()
	stored, err := os.ReadFile(contextFixture)
	require.NoError(t, err)
	file, err := connection.ParseContexts(stored)
	require.NoError(t, err)
	file.Path = filepath.Join(t.TempDir(), "meros", "config.yaml")
	require.NoError(t, file.Write())
	written, err := os.ReadFile(file.Path)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(written))
	info, err := os.Stat(file.Path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
}

func TestContextBadInput(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config.yaml")
	t.Setenv("MEROS_CONFIG", path)
	for content, want := range map[string]string{
		"current: gone\ncontexts: {a: , b: }": `context "gone" is not in ` + path + " (it has: a, b)",
		"contexts:\n  a:\n    mastr: x":       `line 3: unknown setting "mastr" (allowed: master, tls-ca`,
		"contexts:\n  a b: {}":                `line 2: context "a b" (allowed:`,
		"context: {}":                         `line 1: unknown entry "context"`,
		"- a":                                 "line 1: expected entries",
		"current: a\n---\ncurrent: b":         "a second YAML document",
		"\ufeffCurrent: a\r\ncontexts: {a: {INSECURE: maybe}}": `context a: insecure: --insecure "maybe": must be true or false`,
		strings.Repeat("#", settings.MaxFile+1):                "is too large (allowed: 1024 KiB)",
	} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		_, err := resolved()
		require.ErrorContains(t, err, want)
	}
}

func TestConfigFileSetsFlags(t *testing.T) {
	t.Parallel()
	server := func(args ...string) *cobra.Command {
		cmd := &cobra.Command{Use: "slave"}
		cmd.Flags().String("work-dir", "", "")
		cmd.Flags().Int("port", 0, "")
		cmd.Flags().StringSlice("master", []string{"default:1"}, "")
		require.NoError(t, cmd.ParseFlags(args))
		return cmd
	}
	cmd := server("--port", "2")
	require.NoError(t, ApplyConfig(cmd, []byte("Work_Dir: /srv\r\nport: 1\r\nmaster: [a:1, b:1]\r\n")))
	for name, want := range map[string]string{"work-dir": "/srv", "port": "2", "master": "[a:1,b:1]"} {
		require.Equal(t, want, cmd.Flags().Lookup(name).Value.String())
	}
	for content, want := range map[string]string{
		"\nprot: 1":                `line 2: unknown setting "prot" (allowed: the flags in slave --help)`,
		"port: x":                  `line 1: --port "x": must be a whole number`,
		"port: [1, 2]":             "line 1: port is a list (allowed: one value)",
		"port: {a: 1}":             "line 1: port: expected a value",
		"work-dir: a\nwork_dir: b": `line 2: "work_dir" is given twice`,
	} {
		require.ErrorContains(t, ApplyConfig(server(), []byte(content)), want)
	}
}

func TestAFrameworkCannotUseABearerToken(t *testing.T) {
	f := MasterFlags{Addresses: []string{"192.0.2.1:5050"}, TLS: TLSFlags{CA: "ca.pem"}, Token: "secret"}
	require.ErrorContains(t, f.Framework(new(framework.Config)), "needs a certificate, not a bearer token")
}
