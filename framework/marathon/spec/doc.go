// Package spec defines Marathon's apps, groups and pods: their JSON form, their defaults, and the
// tasks that they turn into.
//
// A [Reader] reads what clients send. An [Error] names every invalid field by its path, such as
// /upgradeStrategy/minimumHealthCapacity. [LoadApp] and [LoadPod] read stored definitions without
// validating them again.
package spec
