package cmdutil

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/base/syntax"
)

// serverCommands take --config FILE. They ignore contexts and the environment, so that a service
// never runs with the credentials of whoever started it.
var serverCommands = []string{"dev", "master", "slave", "marathon", "chronos"}

func IsServer(cmd *cobra.Command) bool {
	return cmd != nil && cmd.Parent() == cmd.Root() && slices.Contains(serverCommands, cmd.Name())
}

const maxSettingsFile = 1 << 20

// A setting is one entry of a YAML mapping from flag names to values.
type setting struct {
	name   string
	values []string
	line   int
}

// ParseMapping returns the top-level mapping of a YAML or JSON document, which may be empty.
func ParseMapping(content []byte) (*yaml.Node, error) {
	var doc, more yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	err := decoder.Decode(&doc)
	if err == nil {
		if err = decoder.Decode(&more); err == nil {
			return nil, fmt.Errorf("line %d: a second YAML document (allowed: one)", more.Line)
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		line, cause := syntax.YAML(content, err)
		return nil, fmt.Errorf("line %d: is not YAML: %s", line, cause)
	case len(doc.Content) == 0:
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	}
	return doc.Content[0], nil
}

// EachEntry calls do with the entries of a mapping. Null counts as an empty one.
func EachEntry(mapping *yaml.Node, do func(key, value *yaml.Node) error) error {
	if mapping.Kind != yaml.MappingNode && mapping.Tag != "!!null" {
		return fmt.Errorf("line %d: expected entries of the form NAME: VALUE", mapping.Line)
	}
	seen := map[string]bool{}
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], pair[1]
		if seen[key.Value] {
			return fmt.Errorf("line %d: %.100q is given twice", key.Line, key.Value)
		}
		seen[key.Value] = true
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		if err := do(key, value); err != nil {
			return err
		}
	}
	return nil
}

// flagName accepts any letter case, and underscores for dashes.
func flagName(key string) string { return strings.ReplaceAll(strings.ToLower(key), "_", "-") }

func parseSettings(mapping *yaml.Node) (settings []setting, err error) {
	err = EachEntry(mapping, func(key, value *yaml.Node) error {
		s, items := setting{name: flagName(key.Value), line: key.Line}, []*yaml.Node{value}
		if slices.ContainsFunc(settings, func(other setting) bool { return other.name == s.name }) {
			return fmt.Errorf("line %d: %.100q is given twice", key.Line, key.Value)
		}
		if value.Kind == yaml.SequenceNode {
			items = value.Content
		}
		for _, item := range items {
			if item.Kind != yaml.ScalarNode || item.Tag == "!!null" {
				return fmt.Errorf("line %d: %.100s: expected a value, written as on the command line, or a list of values", item.Line, key.Value)
			}
			s.values = append(s.values, item.Value)
		}
		settings = append(settings, s)
		return nil
	})
	return settings, err
}

func AddConfigFlag(cmd *cobra.Command) {
	cmd.Flags().String("config", "", "YAML `file` that maps flag names to values; flags on the command line win; none by default")
}

// ApplyConfigFile sets the flags of a server that the command line does not give.
func ApplyConfigFile(cmd *cobra.Command) error {
	path, _ := cmd.Flags().GetString("config")
	if path == "" {
		return nil
	}
	content, err := ReadAtMost(path, maxSettingsFile)
	if err == nil {
		err = ApplyConfig(cmd, content)
	}
	if err != nil {
		return BadFlag("config", path, err.Error()+unusualSpaceHint(content))
	}
	return nil
}

// unusualSpaceHint names the first character outside comments that only looks like a space, as text
// from a web page often has.
func unusualSpaceHint(content []byte) string {
	for i, line := range strings.Split(string(content), "\n") {
		line, _, _ = strings.Cut(line, "#")
		for _, r := range line {
			if r != ' ' && unicode.Is(unicode.Zs, r) {
				return fmt.Sprintf("; line %d has a no-break or other special space (%U): replace it with a plain one", i+1, r)
			}
		}
	}
	return ""
}

func ApplyConfig(cmd *cobra.Command, content []byte) error {
	mapping, err := ParseMapping(content)
	if err != nil {
		return err
	}
	settings, err := parseSettings(mapping)
	if err != nil {
		return err
	}
	for _, s := range settings {
		flag := cmd.Flags().Lookup(s.name)
		if flag == nil || s.name == "config" || s.name == "help" {
			return fmt.Errorf("line %d: unknown setting %.100q (allowed: the flags in %s --help)", s.line, s.name, cmd.CommandPath())
		}
		if _, repeats := flag.Value.(interface{ GetSlice() []string }); !repeats && len(s.values) != 1 {
			return fmt.Errorf("line %d: %s is a list (allowed: one value)", s.line, s.name)
		}
		if flag.Changed {
			continue
		}
		for _, value := range s.values {
			if err := explainValue(cmd.Flags().Set(s.name, value)); err != nil {
				return fmt.Errorf("line %d: %w", s.line, err)
			}
		}
	}
	return nil
}
