package offer

// MaxHostname is how many bytes a host name may have: what Linux keeps of one.
const MaxHostname = 64
