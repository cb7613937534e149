//go:build integration

package silence

import "time"

// A dependency is something outside a process that can stop answering.
type dependency struct {
	name     string   // as in the manual's table
	uses     []string // the files that dial or run it, and the settings that name it, as PACKAGE.FIELD
	problems []string // one of them must name its silence
	// backoff is the documented time that work may take to resume, beyond 20 s.
	backoff time.Duration

	// A row has a story that is played here, or names the tests that silence it elsewhere.
	network   networkStory
	directory string // a key of directoryStories
	tests     []string
}

var dependencies = []dependency{
	{
		name: "a master", network: silentMasters,
		problems: []string{"slave-unreachable", "framework-silent", "framework-disconnected"},
		uses:     []string{"framework/link.go", "slave/slave.go", "internal/proto/transport/network.go"},
	},
	{
		name: "a master that is asked over HTTP",
		uses: []string{"master/client/client.go", "master/client/errors.go", "master/client/forwarded.go", "master/client/operate.go",
			"master/forward.go", "master/master.go", "master/problem_peers.go", "master/reach.go", "internal/auth/ca/client.go",
			"internal/proto/files/client.go", "framework/environment.go", "framework/launcher/files.go", "framework/service/task.go",
			"framework/web/access.go", "internal/cli/server/quorum.go"},
		tests: []string{"TestFailoverSkipsHungMasters", "TestALeaderThatHangsIsLeft", "TestLevelReports_SilentMasterHoldsTheLevel"},
	},
	{
		name:  "a slave or framework that a client asks",
		uses:  []string{"internal/api/tunnel/framework.go", "internal/api/tunnel/listener.go", "internal/api/tunnel/router.go", "internal/api/console/remote.go", "framework/web/relay.go"},
		tests: []string{"TestLog_UnreachableTask", "TestExecCanceledWhileSlaveHangs", "TestBroker_SilentSlave", "TestRestAPI_NamesAFrameworkThatHangs"},
	},
	{
		name:  "a ZooKeeper server",
		uses:  []string{"election/zookeeper/dialer.go"},
		tests: []string{"TestALeaderThatIsCutOffStopsBeforeItsSessionExpires", "TestServersThatArePartedFromEachOther"},
	},
	{name: "the `--files` directory", directory: "--files", problems: []string{"files-unavailable"}, uses: []string{"master.Files"}},
	{name: "the `--backup` directory", directory: "--backup", problems: []string{"backup-unreachable", "backup-failed"}, uses: []string{"master.Place"}},
	{
		name: "the bucket of files", network: silentFileBucket, problems: []string{"files-unavailable"}, backoff: time.Minute,
		uses: []string{"master/filestore/s3/client.go", "master/filestore/s3/command.go"},
	},
	{name: "the bucket of backups", network: silentBackupBucket, problems: []string{"backup-unreachable", "backup-failed"}, backoff: time.Minute},
	{
		name:  "a registry or fetched URI",
		uses:  []string{"isolation/image/registry.go", "isolation/fetch/download.go", "internal/base/egress/transport.go"},
		tests: []string{"TestStoreUsesCachedImageWhileRegistryFails", "TestResumingReader_ResumesAStalledDownload", "TestWhatCannotBeFetchedIsSaidInWords"},
	},
	{name: "the identity provider", network: silentIdentityProvider, uses: []string{"internal/auth/oidc/oidc.go"}},
	{name: "a webhook", network: silentWebhook, backoff: 30 * time.Second, uses: []string{"framework/web/webhook.go"}},
	{name: "the mail server", uses: []string{"framework/chronos/mail.go"}, tests: []string{"TestMail_SilentServer"}},
	{name: "a pool's provider", uses: []string{"master/pool/command/command.go"}, tests: []string{"TestProvider_KillsAProgramAndItsChildren"}},
	{
		name:  "the name server",
		uses:  []string{"internal/base/dial/dial.go", "internal/base/dial/names.go", "internal/base/httpclient/httpclient.go"},
		tests: []string{"TestDial_LookupOutlivesADeadline", "TestSlaveReconnectsWithASlowNameServer"},
	},
	{name: "the audit log's disk", uses: []string{"offer/access/auditlog.Path"}, tests: []string{"TestAudit_HungDisk"}},
}

// withoutRow has the other uses, by the reason why they have no row.
var withoutRow = map[string][]string{
	"it is the node's own directory or key, without which the node cannot work": {
		"meros.Dir", "meros.RestoreKeyFile", "meros.SecretFile", "election/raft.Dir", "election/zookeeper.Dir", "master.LocalFiles",
		"master.ValueDir", "offer/access/pki.Dir", "slave.WorkDir", "slave.RuntimeDir", "isolation/disk.Dir", "isolation/gpu.Dir",
		"isolation/image.Dir", "isolation/supervisor.Dir", "isolation/fetch.CAFile", "isolation/image.CAFile"},
	"it is a socket of the same node": {
		"framework/executor/run.go", "framework/task/file.go", "internal/auth/taskcred/client.go", "internal/host/services/standby_linux.go",
		"isolation/supervisor/monitor.go", "isolation/supervisor/self_inherit_linux.go", "isolation/supervisor/session_client.go"},
	"it is a task, whose silence is the result of a check or is passed on to its client": {
		"framework/marathon/probe.go", "slave/internal/probes/dial_linux.go", "slave/internal/probes/dial_other.go",
		"slave/internal/probes/probes.go", "internal/host/services/filter.go", "internal/host/services/outlier.go",
		"internal/host/services/relay.go"},
	"it is part of a command or task, which its user can interrupt": {
		"internal/cli/admin/ui.go", "internal/cli/server/dev_demo.go", "internal/cli/server/doctor_cluster.go",
		"internal/cli/server/doctor_linux.go", "internal/cli/slurm/agent.go", "internal/cli/slurm/link.go",
		"internal/cli/slurm/mpi_library.go", "internal/cli/slurm/rlimits.go", "internal/host/mpi/follower.go", "internal/host/mpi/mpi.go",
		"isolation/process.Path"},
	"nothing waits for its answer": {"master/pool/local/local.go", "slave/internal/reclaim/reclaim.go"},
	"it serves tests":              {"framework/clustertest/network.go", "isolation/isolationtest/image.go"},
	"known gap: no test silences it": {
		"election/zookeeper/info.go", "internal/host/firewall/firewall.go", "internal/host/services/host_linux.go",
		"isolation/bridge/bridge_linux.go", "isolation/cgroup/delegation_linux.go", "isolation/fetch.Files", "isolation/image.Folders",
		"isolation/namespace.HostPaths", "isolation/namespace.Hidden", "isolation/namespace.Shown", "isolation/namespace.ShownReadOnly",
		"isolation/namespace.DataDirs"},
}
