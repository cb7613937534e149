package offer

// An Rlimit is a resource limit of a task's processes, as setrlimit(2) sets it. math.MaxUint64 is unlimited.
type Rlimit struct {
	Name       string // core, fsize, memlock, nofile, nproc or stack
	Soft, Hard uint64
}

// A Resolver changes how a container looks up names.
type Resolver struct {
	Hosts       []HostEntry // added to /etc/hosts; at most 256
	Nameservers []string    // IP addresses that replace those of /etc/resolv.conf; at most 3
}

// A HostEntry is a line of /etc/hosts.
type HostEntry struct{ Name, Address string }
