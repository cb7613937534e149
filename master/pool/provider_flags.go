package pool

import "strings"

// SlaveFlags returns the flags with which meros slave becomes the requested machine, each as one
// word. The provider adds --work-dir, --listen and, in a file, the join token. With detect, which is
// for a slave that has a machine to itself, it measures cpus, mem and disk and ignores the type's.
func (r Request) SlaveFlags(detect bool) []string {
	flags := []string{"--master=" + strings.Join(r.Masters, ","), "--attributes=" + r.Attributes}
	var resources []string
	for entry := range strings.FieldsFuncSeq(r.Type.Resources, func(c rune) bool { return c == ';' || c == '\n' }) {
		name, _, _ := strings.Cut(strings.ToLower(entry), ":")
		if name = strings.TrimSpace(name); !detect || name != "cpus" && name != "mem" && name != "disk" {
			resources = append(resources, entry)
		}
	}
	for _, f := range [][2]string{{"resources", strings.Join(resources, ";")}, {"region", r.Type.Region}, {"zone", r.Type.Zone}} {
		if f[1] != "" {
			flags = append(flags, "--"+f[0]+"="+f[1])
		}
	}
	return flags
}
