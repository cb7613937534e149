package offer_test

import (
	"fmt"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The limits of a task. Put larger data in a file, and name it in Command.URIs.
func ExampleTask_limits() {
	fmt.Println("bytes of a task, of a group:", offer.MaxTaskBytes, offer.MaxGroupBytes)
	fmt.Println("bytes of name, labels and discovery:", offer.MaxLabelBytes)
	fmt.Println("bytes of a working directory:", offer.MaxText)
	fmt.Println("bytes of a host name, an image's reference:", offer.MaxHostname, offer.MaxReference)
	fmt.Println("bytes of a runner's name:", offer.MaxRunnerName)
	fmt.Println("URIs, bytes of each:", offer.MaxURIs, offer.MaxURI)
	fmt.Println("volumes, bytes of a path:", offer.MaxVolumes, offer.MaxPath)
	fmt.Println("secrets, bytes of a name, a value:", offer.MaxTaskSecrets, offer.MaxSecretName, offer.MaxSecret)
	fmt.Println("ports mapped, published:", offer.MaxPortMappings, offer.MaxServicePorts)
	fmt.Println("OutputBytes:", offer.MinOutputBytes, "to", int64(offer.MaxOutputBytes))
	fmt.Println("OutputFiles:", offer.MaxOutputFiles)
	fmt.Println("Lease:", offer.MinLease, "to", offer.MaxLease)
	// Output:
	// bytes of a task, of a group: 1048576 2097152
	// bytes of name, labels and discovery: 32768
	// bytes of a working directory: 4096
	// bytes of a host name, an image's reference: 64 1024
	// bytes of a runner's name: 32
	// URIs, bytes of each: 128 4096
	// volumes, bytes of a path: 64 4096
	// secrets, bytes of a name, a value: 64 200 65536
	// ports mapped, published: 256 256
	// OutputBytes: 4096 to 1099511627776
	// OutputFiles: 100
	// Lease: 1s to 12h0m0s
}

// The limits and defaults of checks and health checks.
func ExampleCheck_limits() {
	fmt.Println("default Delay, Grace:", offer.DefaultCheckDelay, offer.DefaultHealthGrace)
	fmt.Println("Interval:", offer.MinCheckInterval, "to", offer.MaxCheckTime)
	fmt.Println("Timeout:", offer.MinCheckTimeout, "to", offer.MaxCheckTimeout)
	fmt.Println("Failures:", offer.MaxFailures)
	fmt.Println("bytes of a path, a command:", offer.MaxCheckPath, offer.MaxCheckCommand)
	// Output:
	// default Delay, Grace: 15s 10s
	// Interval: 100ms to 24h0m0s
	// Timeout: 10ms to 5m0s
	// Failures: 1000000
	// bytes of a path, a command: 4096 65536
}

// The limits of demands. Identical tasks need only one unit, with a Count.
func ExampleDemand_limits() {
	fmt.Println("demands of a framework:", offer.MaxDemands)
	fmt.Println("bytes of one, of all:", offer.MaxDemandBytes, offer.MaxAllDemandBytes)
	fmt.Println("units:", offer.MaxUnits)
	fmt.Println("sum of counts, in a gang:", offer.MaxUnitCount, offer.MaxGangCount)
	fmt.Println("Priority:", -offer.MaxPriority, "to", offer.MaxPriority)
	fmt.Println("MaxDuration:", offer.MaxDemandTime)
	fmt.Println("a unit's Ports, Roles:", offer.MaxUnitPorts, offer.MaxUnitRoles)
	fmt.Println("its Spread, Avoid, Preferences:", offer.MaxSpreads, offer.MaxAvoided, offer.MaxPreferences)
	// Output:
	// demands of a framework: 10000
	// bytes of one, of all: 1048576 67108864
	// units: 1024
	// sum of counts, in a gang: 1000000 4096
	// Priority: -1000000 to 1000000
	// MaxDuration: 876000h0m0s
	// a unit's Ports, Roles: 1000 32
	// its Spread, Avoid, Preferences: 32 256 4
}

// The limits of one role's constraints. Patterns are measured in compiled instructions.
func ExampleConstraint_limits() {
	fmt.Println("groups, constraints in each:", offer.MaxConstraintGroups, offer.MaxConstraints)
	fmt.Println("bytes of a value:", offer.MaxConstraintBytes)
	fmt.Println("size of a pattern, of all:", offer.MaxPatternSize, offer.MaxPatternsSize)
	// Output:
	// groups, constraints in each: 64 64
	// bytes of a value: 256
	// size of a pattern, of all: 1000 20000
}

// What a service's name may be, and how long it may ask to wait.
func ExampleDiscovery_limits() {
	fmt.Println("bytes of a name:", offer.MaxServiceName)
	fmt.Println("DNS name of db.shop:", "db.shop."+offer.ServiceDomain)
	fmt.Println("MinUptime by default, at most:", offer.DefaultMinUptime, offer.MaxServiceDelay)
	// Output:
	// bytes of a name: 180
	// DNS name of db.shop: db.shop.meros
	// MinUptime by default, at most: 2s 10m0s
}

// Check attributes that a program has built, before a slave is started with them.
func ExampleValidateAttributes() {
	fmt.Println(offer.ValidateAttributes([]offer.Attribute{{Name: offer.PartitionAttribute, Text: "gpu"}}))
	fmt.Println(offer.ValidateAttributes(make([]offer.Attribute, offer.MaxAttributes+1)))
	// Output:
	// <nil>
	// attributes: 257 of them (allowed: at most 256)
}

// Only cpus and mem are borrowed. The disk stays as it is.
func ExampleAsLoan() {
	fmt.Println(offer.AsLoan(resource.Must("cpus:2;mem:512;disk:100")))
	// Output: cpus{revocable}:2;disk:100;mem{revocable}:512
}
