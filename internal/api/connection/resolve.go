package connection

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/settings"
)

// DefaultMaster is where meros dev listens.
const DefaultMaster = "127.0.0.1:5050"

// Token is the setting for a bearer token. Only the environment can give it.
const Token = "token"

// A FlagSet receives the values of Flags, and of Token.
type FlagSet interface {
	// IsSet reports whether the flag has a value other than its default.
	IsSet(flag string) bool
	Set(flag, value string) error
	// Masters returns the addresses in the flag master.
	Masters() []string
}

// An Origin is a context that has supplied both the masters and their CA.
type Origin struct{ Context, Masters string }

// VariableOf returns the environment variable for a flag.
func VariableOf(flag string) string {
	return "MEROS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Resolve fills in the flags that are not set: from the environment, and then from the current
// context. With a name, it uses only that context. The Origin is zero if there is none.
func Resolve(name string, flags FlagSet) (Origin, error) {
	if name == "" {
		name = os.Getenv("MEROS_CONTEXT")
		if err := fillFromEnvironment(flags); err != nil {
			return Origin{}, err
		}
	}

	file, err := LoadContexts()
	if err != nil {
		return Origin{}, err
	}
	chosen := cmp.Or(name, file.Current)
	if chosen == "" {
		return Origin{}, nil
	}
	values, err := file.Get(chosen)
	if err != nil {
		return Origin{}, err
	}

	// The current context's credentials must not go to another cluster that --master names.
	own := strings.Split(values["master"], ",")
	isForeign := func(address string) bool { return !slices.Contains(own, address) }
	if name == "" && flags.IsSet("master") && slices.ContainsFunc(flags.Masters(), isForeign) {
		return Origin{}, nil
	}

	var origin Origin
	if !flags.IsSet("master") && !flags.IsSet("tls-ca") && values["master"] != "" {
		origin = Origin{Context: chosen, Masters: values["master"]}
	}
	source := func(flag string) string { return file.Path + ": context " + chosen + ": " + flag }
	return origin, fill(flags, source, func(flag string) string {
		if value := values[flag]; value != "" && slices.Contains(pathFlags, flag) && !filepath.IsAbs(value) {
			return filepath.Join(filepath.Dir(file.Path), value)
		}
		return values[flag]
	})
}

func fillFromEnvironment(flags FlagSet) error {
	if token := os.Getenv(VariableOf(Token)); token != "" && !hasIdentity(flags) {
		if err := flags.Set(Token, token); err != nil {
			return err
		}
	}
	return fill(flags, VariableOf, func(flag string) string { return os.Getenv(VariableOf(flag)) })
}

func hasIdentity(flags FlagSet) bool {
	return flags.IsSet(Token) || slices.ContainsFunc(identityFlags, flags.IsSet)
}

func fill(flags FlagSet, source, valueOf func(flag string) string) error {
	identified := hasIdentity(flags)
	for _, name := range Flags {
		value := valueOf(name)
		secondIdentity := identified && slices.Contains(identityFlags, name)
		if value == "" || flags.IsSet(name) || secondIdentity {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return settings.Invalidf("%s: %v", source(name), err)
		}
	}
	return nil
}
