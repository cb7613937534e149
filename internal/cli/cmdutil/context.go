package cmdutil

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/base/osfile"
)

var (
	// ConnectionFlags can also come from the environment, as in MEROS_TLS_CA, and from a context.
	ConnectionFlags = []string{"master", "tls-ca", "tls-cert", "tls-key", "tls-domain", "token-file", "insecure",
		"zk-tls-ca", "zk-tls-cert", "zk-tls-key", "marathon", "chronos"}
	// identityFlags all come from one source, so that a command never has two identities.
	identityFlags = []string{"tls-cert", "tls-key", "token-file"}
	pathFlags     = []string{"tls-ca", "tls-cert", "tls-key", "token-file", "zk-tls-ca", "zk-tls-cert", "zk-tls-key"}

	contextName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,127}$`)
)

// A ContextFile holds named sets of connection flags.
type ContextFile struct {
	Path     string                       `yaml:"-"`
	Current  string                       `yaml:"current,omitempty"`
	Contexts map[string]map[string]string `yaml:"contexts"`
}

// ContextFilePath is empty for a user without a home directory.
func ContextFilePath() string {
	if path := os.Getenv("MEROS_CONFIG"); path != "" {
		return path
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "meros", "config.yaml")
}

// LoadContexts returns an empty file if there is none.
func LoadContexts() (*ContextFile, error) {
	path := ContextFilePath()
	content, err := ReadAtMost(path, maxSettingsFile)
	// After su or sudo, $HOME may be a directory that this user cannot enter.
	if _, statErr := os.Stat(path); err != nil && !errors.Is(err, fs.ErrNotExist) && (statErr == nil || os.Getenv("MEROS_CONFIG") != "") {
		return nil, fmt.Errorf("read contexts: %w", err)
	}
	file, err := ParseContexts(content)
	if err != nil {
		return nil, Usagef("%s: %v", path, err)
	}
	file.Path = path
	return file, nil
}

func ParseContexts(content []byte) (*ContextFile, error) {
	file := &ContextFile{Contexts: map[string]map[string]string{}}
	top, err := ParseMapping(content)
	if err != nil {
		return nil, err
	}
	return file, EachEntry(top, func(key, value *yaml.Node) error {
		switch flagName(key.Value) {
		case "current":
			file.Current = value.Value
			return nil
		case "contexts":
			return EachEntry(value, file.parseContext)
		}
		return fmt.Errorf("line %d: unknown entry %.100q (allowed: current, contexts)", key.Line, key.Value)
	})
}

func (c *ContextFile) parseContext(name, mapping *yaml.Node) error {
	if err := CheckContextName(name.Value); err != nil {
		return fmt.Errorf("line %d: %w", name.Line, err)
	}
	settings, err := parseSettings(mapping)
	c.Contexts[name.Value] = map[string]string{}
	for _, s := range settings {
		if !slices.Contains(ConnectionFlags, s.name) {
			return fmt.Errorf("line %d: unknown setting %.100q (allowed: %s)", s.line, s.name, strings.Join(ConnectionFlags, ", "))
		}
		c.Contexts[name.Value][s.name] = strings.Join(s.values, ",")
	}
	return err
}

func CheckContextName(name string) error {
	if !contextName().MatchString(name) {
		return Usagef("context %.150q (allowed: a letter or digit, then up to 127 of those and . _ @ -)", name)
	}
	return nil
}

func (c *ContextFile) Get(name string) (map[string]string, error) {
	settings, ok := c.Contexts[name]
	if !ok {
		return nil, Usagef("context %.150q is not in %s (it has: %s)", name, c.Path, cmp.Or(strings.Join(slices.Sorted(maps.Keys(c.Contexts)), ", "), "none"))
	}
	return settings, nil
}

// Write replaces the file atomically, keeping a symbolic link to it.
func (c *ContextFile) Write() error {
	if c.Path == "" {
		return errors.New("there is no directory for the contexts: set HOME or MEROS_CONFIG")
	}
	path := c.Path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("save contexts: %s is not a regular file", path)
	}
	var content bytes.Buffer
	encoder := yaml.NewEncoder(&content)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(c), encoder.Close(), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return fmt.Errorf("save contexts: %w", err)
	}
	options := osfile.ReplaceOptions{Temp: filepath.Join(filepath.Dir(path), ".config-"), Unique: true, Flush: osfile.FlushContent}
	if err := osfile.Replace(path, options, osfile.Content(content.Bytes())); err != nil {
		return fmt.Errorf("save contexts: %w", err)
	}
	return nil
}

// SaveContext adds or replaces a context and returns the path of the file. The keys of settings are
// ConnectionFlags; empty values are left out. The first context always becomes the current one.
func SaveContext(name string, settings map[string]string, makeCurrent bool) (path string, err error) {
	if err := CheckContextName(name); err != nil {
		return "", err
	}
	file, err := LoadContexts()
	if err != nil {
		return "", err
	}
	if makeCurrent || len(file.Contexts) == 0 {
		file.Current = name
	}
	file.Contexts[name] = map[string]string{}
	for flag, value := range settings {
		if value == "" {
			continue
		}
		if slices.Contains(pathFlags, flag) {
			if value, err = filepath.Abs(value); err != nil {
				return "", err
			}
		}
		file.Contexts[name][flag] = value
	}
	return file.Path, file.Write()
}

// ContextFlag is --context. It also leads from a command to its MasterFlags.
type ContextFlag struct {
	name   string
	Target *MasterFlags

	suppliesMaster bool // the command line has no --master
}

func (c *ContextFlag) String() string        { return c.name }
func (c *ContextFlag) Set(name string) error { c.name = name; return nil }
func (c *ContextFlag) Type() string          { return "string" }

func VariableOf(flag string) string {
	return "MEROS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// ApplyConnectionSettings fills in the connection flags that the command line does not give: from
// the environment, and then from a context. --context skips the environment.
func ApplyConnectionSettings(cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("context")
	if flag == nil {
		return nil
	}
	chosen, ok := flag.Value.(*ContextFlag)
	if !ok {
		return nil
	}
	f, name := chosen.Target, chosen.name
	chosen.suppliesMaster = !cmd.Flags().Changed("master")
	if name == "" {
		name = os.Getenv("MEROS_CONTEXT")
		if !hasIdentity(cmd, f) {
			f.Token = os.Getenv("MEROS_TOKEN")
		}
		if err := fillFlags(cmd, f, VariableOf, func(flag string) string { return os.Getenv(VariableOf(flag)) }); err != nil {
			return err
		}
	}
	file, err := LoadContexts()
	if err != nil || name == "" && file.Current == "" {
		return err
	}
	settings, err := file.Get(cmp.Or(name, file.Current))
	if err != nil {
		return err
	}
	// The current context's credentials must not go to another cluster that --master names.
	own := strings.Split(settings["master"], ",")
	if name == "" && cmd.Flags().Changed("master") && slices.ContainsFunc(f.Addresses, func(a string) bool { return !slices.Contains(own, a) }) {
		return nil
	}
	if !cmd.Flags().Changed("master") && !cmd.Flags().Changed("tls-ca") && settings["master"] != "" {
		f.learner = &masterLearner{name: cmp.Or(name, file.Current), masters: settings["master"], always: strings.HasPrefix(cmd.CommandPath(), "meros members")}
	}
	source := func(flag string) string { return file.Path + ": context " + cmp.Or(name, file.Current) + ": " + flag }
	return fillFlags(cmd, f, source, func(flag string) string {
		if value := settings[flag]; value != "" && slices.Contains(pathFlags, flag) && !filepath.IsAbs(value) {
			return filepath.Join(filepath.Dir(file.Path), value)
		}
		return settings[flag]
	})
}

func hasIdentity(cmd *cobra.Command, f *MasterFlags) bool {
	return f.Token != "" || slices.ContainsFunc(identityFlags, cmd.Flags().Changed)
}

func fillFlags(cmd *cobra.Command, f *MasterFlags, source, valueOf func(flag string) string) error {
	identified := hasIdentity(cmd, f)
	for _, name := range ConnectionFlags {
		flag, value := cmd.Flags().Lookup(name), valueOf(name)
		if flag == nil || flag.Changed || value == "" || identified && slices.Contains(identityFlags, name) {
			continue
		}
		if err := explainValue(cmd.Flags().Set(name, value)); err != nil {
			return Usagef("%s: %v", source(name), err)
		}
	}
	return nil
}
