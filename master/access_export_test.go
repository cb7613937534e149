package master

// DecodePolicy reads the stored form of a policy.
var DecodePolicy = decodePolicy
