package volumetar

import (
	"archive/tar"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

const (
	attributePrefix = "SCHILY.xattr."
	maxOmittedNames = 8 // in the text of an Omitted
)

// The key of a PAX record cannot hold "=".
var (
	escapeName   = strings.NewReplacer("%", "%25", "=", "%3D")
	unescapeName = strings.NewReplacer("%25", "%", "%3D", "=")
)

// Attributes are the extended attributes of a file or a directory, by name.
type Attributes map[string]string

// portable reports whether a file's owner can set an attribute without privileges. The others grant
// privileges or belong to the host, and whoever may restore a volume must not be able to set them.
func portable(name string) bool {
	return strings.HasPrefix(name, "user.") || name == "system.posix_acl_access" || name == "system.posix_acl_default"
}

// AddAttributes puts the portable attributes of f into its header, and passes the others to omit.
func AddAttributes(h *tar.Header, f *os.File, omit func(entry, attribute string)) error {
	names, err := listAttributes(f)
	if err != nil {
		return fmt.Errorf("list extended attributes: %w", err)
	}
	for _, name := range names {
		if !portable(name) {
			omit(h.Name, name)
			continue
		}
		value, found, err := getAttribute(f, name)
		if err != nil {
			return fmt.Errorf("read extended attribute %q: %w", name, err)
		}
		if found { // a running task may have removed it
			setRecord(h, attributePrefix+escapeName.Replace(name), value)
		}
	}
	return nil
}

func setRecord(h *tar.Header, key, value string) {
	if h.PAXRecords == nil {
		h.PAXRecords = map[string]string{}
	}
	h.PAXRecords[key] = value
}

// AttributesOf returns the portable attributes of an entry, and passes the others to omit, which may
// be nil. The result shares no memory with h.
func AttributesOf(h *tar.Header, omit func(entry, attribute string)) (kept Attributes) {
	for key, value := range h.PAXRecords {
		name, isAttribute := strings.CutPrefix(key, attributePrefix)
		if !isAttribute {
			continue
		}
		name = strings.Clone(unescapeName.Replace(name))
		if portable(name) {
			if kept == nil {
				kept = Attributes{}
			}
			kept[name] = strings.Clone(value)
		} else if omit != nil {
			omit(h.Name, name)
		}
	}
	return kept
}

// Size returns the bytes of all names and values.
func (a Attributes) Size() (n int) {
	for name, value := range a {
		n += len(name) + len(value)
	}
	return n
}

// Set gives f the attributes.
func (a Attributes) Set(f *os.File) error {
	// ACLs come last, because they may take away the write permission that "user." needs.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(a))) {
		if err := setAttribute(f, name, a[name]); err != nil {
			return fmt.Errorf("set extended attribute %.100q: %w", name, err)
		}
	}
	return nil
}

// Omitted collects the attributes that a save or a restore leaves out. The zero value is empty.
type Omitted struct {
	firstEntry map[string]string // by attribute
	count      int
}

// Add records one attribute of an entry.
func (o *Omitted) Add(entry, attribute string) {
	if o.firstEntry == nil {
		o.firstEntry = map[string]string{}
	}
	o.count++
	attribute = quoteShort(attribute)
	if o.firstEntry[attribute] == "" && len(o.firstEntry) < maxOmittedNames {
		o.firstEntry[attribute] = quoteShort(entry)
	}
}

func quoteShort(name string) string { return fmt.Sprintf("%.120s", strconv.QuoteToASCII(name)) }

// Warning names the attributes in ASCII that fits an HTTP trailer. It is empty if there are none.
func (o *Omitted) Warning() string {
	if o.count == 0 {
		return ""
	}
	var named []string
	for _, attribute := range slices.Sorted(maps.Keys(o.firstEntry)) {
		named = append(named, attribute+" of "+o.firstEntry[attribute])
	}
	if more := o.count - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return "left out extended attributes that grant or need privileges: " + strings.Join(named, ", ")
}
