// Package vm runs tests of a package under a kernel of their own, for what the machine's kernel cannot show: project quotas, or a
// hierarchy of cgroups of version 2 with its controllers.
//
//	func TestMain(m *testing.M) {
//		guest.Main()
//		os.Exit(m.Run())
//	}
//
//	func TestUnderAKernelOfItsOwn(t *testing.T) { guest.Run(t, "^TestQuota", "mke2fs") }
//
// The guest is a virtual machine with one emulated processor, whose whole disk is in memory: the test binary itself as the first process, and a
// few programs of this machine. It boots in some two seconds. It needs Linux on amd64, and of Debian the
// package qemu-system-x86 and a kernel, which need not be the one that runs: .ci/run shows how to have one beside it.
package vm
