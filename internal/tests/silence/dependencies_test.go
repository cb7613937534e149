//go:build integration && linux

package silence

import "time"

// A dependency is something outside a process that can stop answering.
type dependency struct {
	name string   // as in the manual's table
	uses []string // the files that dial or run it, and the settings that name it, as PACKAGE.FIELD
	// One of the problems must name its silence. Without any, each call must fail within a minute.
	problems []string
	// backoff is the documented time that work may take to resume, beyond 20 s.
	backoff time.Duration

	// A row has a story in virtual time, or else in real time: a system call or a process that hangs
	// stops virtual time.
	virtual, real story
	// sample has the moments that are played in real time without -soak.
	sample []moment
}

// A story sets a dependency up, and returns how to start its user.
type story func(*world) (start func() user)

var (
	slowDownload = []string{"slave-download-slow"}
	backupFails  = []string{"backup-unreachable", "backup-failed"}
	noticeWaits  = []string{"notification-failing"}
)

var dependencies = []dependency{
	{
		name: "a master", virtual: silentMasters,
		problems: []string{"slave-unreachable", "framework-silent", "framework-disconnected"},
		uses:     []string{"framework/link.go", "slave/slave.go", "internal/proto/transport/network.go"},
	},
	{
		name: "a master's HTTP API", virtual: silentAskedMaster, backoff: 30 * time.Second,
		uses: []string{"master/client/client.go", "master/client/errors.go", "master/client/forwarded.go",
			"master/forward.go", "master/master.go", "master/problem_peers.go", "master/reach.go", "internal/auth/ca/client.go",
			"internal/proto/files/client.go", "framework/environment.go", "framework/launcher/files.go", "framework/service/task.go",
			"framework/web/access.go", "internal/cli/server/quorum.go"},
	},
	{
		name: "a slave's HTTP API", virtual: silentAskedSlave, problems: []string{"slave-unreachable"}, backoff: 30 * time.Second,
		uses: []string{"internal/api/tunnel/listener.go", "internal/api/tunnel/router.go", "internal/api/console/remote.go"},
	},
	{
		name: "the leading Marathon or Chronos", virtual: silentAskedFramework, backoff: 45 * time.Second,
		uses: []string{"internal/api/tunnel/framework.go", "framework/web/relay.go"},
	},
	{
		name: "ZooKeeper", real: silentZooKeeper, sample: []moment{midExchange}, problems: []string{"no-leader"}, backoff: 10 * time.Second,
		uses: []string{"election/zookeeper/dialer.go"},
	},
	{name: "the `--files` directory", real: silentFiles, sample: moments, problems: []string{"files-unavailable"}, uses: []string{"master.Files"}},
	{name: "the `--backup` directory", real: silentBackups, sample: moments, problems: backupFails, uses: []string{"master.Place"}},
	{name: "the file store's bucket", virtual: silentFileBucket, problems: []string{"files-unavailable"}, uses: []string{"master/filestore/s3/client.go"}},
	{name: "the backup bucket", virtual: silentBackupBucket, problems: backupFails},
	{
		name: "a bucket's credential helper", real: silentBucketCredentials, sample: []moment{beforeStart},
		problems: []string{"files-unavailable"}, uses: []string{"master/filestore/s3/command.go"},
	},
	{
		name: "an image registry", real: silentRegistry, sample: []moment{midExchange}, problems: slowDownload, backoff: time.Minute,
		uses: []string{"isolation/image/registry.go", "internal/base/egress/transport.go"},
	},
	{
		name: "a registry's credential helper", real: silentCredentialHelper, sample: []moment{whileIdle}, problems: slowDownload,
		backoff: time.Minute, uses: []string{"isolation/image/registry/credentials.go"},
	},
	{
		name: "a fetched URI", real: silentURI, sample: []moment{whileIdle}, problems: slowDownload, backoff: 2 * time.Minute,
		uses: []string{"isolation/fetch/download.go"},
	},
	{name: "a `--fetch-files` directory", real: silentFetchDirectory, sample: []moment{beforeStart}, problems: slowDownload, uses: []string{"isolation/fetch.Files"}},
	{name: "an `--image-folder`", real: silentImageDirectory, sample: []moment{beforeStart}, problems: slowDownload, uses: []string{"isolation/image.Folders"}},
	{name: "the identity provider", virtual: silentIdentityProvider, uses: []string{"internal/auth/oidc/oidc.go"}},
	{name: "Chronos' webhook", virtual: silentWebhook, problems: noticeWaits, backoff: time.Minute, uses: []string{"framework/web/webhook.go"}},
	{
		name: "Chronos' mail server", real: silentMail, sample: []moment{midExchange}, problems: noticeWaits, backoff: time.Minute,
		uses: []string{"framework/chronos/mail.go"},
	},
	{name: "a subscriber of Marathon", virtual: silentSubscriber},
	{name: "a pool's provider in Go", virtual: silentProvider, problems: []string{"pool-provider"}, backoff: 2 * time.Minute},
	{
		name: "a pool's provider program", real: silentProviderProgram, problems: []string{"pool-provider"}, backoff: time.Minute,
		uses: []string{"master/pool/command/command.go"},
	},
	{
		name: "the name server", real: silentNameServer, sample: []moment{whileIdle}, problems: noticeWaits, backoff: time.Minute,
		uses: []string{"internal/base/dial/dial.go", "internal/base/dial/names.go", "internal/base/httpclient/httpclient.go", "internal/cli/server/gossip.go"},
	},
	{
		name: "the audit log's directory", real: silentAuditLog, sample: []moment{beforeStart, midExchange},
		problems: []string{"audit-log-failing"}, uses: []string{"offer/access/auditlog.Path"},
	},
}

// withoutRow has the other uses, by the reason why they have no row.
var withoutRow = map[string][]string{
	"it is the node's own directory or key, without which the node cannot work": {
		"meros.Dir", "meros.RestoreKeyFile", "meros.SecretFile", "election/raft.Dir", "election/zookeeper.Dir", "master.LocalFiles",
		"master.ValueDir", "offer/access/pki.Dir", "slave.WorkDir", "slave.RuntimeDir", "isolation/disk.Dir", "isolation/gpu.Dir",
		"isolation/image.Dir", "isolation/fetch.CAFile", "isolation/image.CAFile"},
	"it is a socket of the same node": {
		"framework/executor/run.go", "framework/task/file.go", "internal/auth/taskcred/client.go", "internal/host/services/standby_linux.go",
		"internal/proto/servicedial/socket.go",
		"internal/host/supervisor/monitor.go", "internal/host/supervisor/self_inherit_linux.go", "internal/host/supervisor/session_client.go"},
	"it is a task, whose silence is the result of a check or is passed on to its client": {
		"framework/marathon/probe.go", "slave/internal/probes/dial_linux.go", "slave/internal/probes/dial_other.go",
		"slave/internal/probes/probes.go", "internal/host/services/filter.go", "internal/host/services/outlier.go",
		"internal/host/services/relay.go", "internal/proto/servicedial/dialer.go"},
	"it is part of a command or task, which its user can interrupt": {
		"internal/cli/admin/ui.go", "internal/cli/server/dev_demo.go", "internal/cli/server/doctor_cluster.go",
		"internal/cli/server/doctor_linux.go", "internal/cli/slurm/agent.go", "internal/cli/slurm/link.go",
		"internal/cli/slurm/mpi_library.go", "internal/cli/slurm/rlimits.go", "internal/host/mpi/follower.go", "internal/host/mpi/mpi.go",
		"isolation/process.Path"},
	"nothing waits for its answer": {"master/pool/local/local.go", "slave/internal/reclaim/reclaim.go"},
	"it serves tests":              {"framework/clustertest/network.go", "isolation/isolationtest/image.go"},
	"it is a program that asks only the node's own kernel or service manager": {
		"internal/host/firewall/firewall.go", "internal/host/services/host_linux.go", "isolation/bridge/bridge_linux.go",
		"internal/host/cgrouptree/delegation_linux.go"},
	"it is a look-up of at most a second, whose failure is ignored": {"election/zookeeper/info.go"},
	"known gap, which the manual states: a task must not start before these paths are hidden or shown": {
		"isolation/namespace.HostPaths", "isolation/namespace.Hidden", "isolation/namespace.Shown", "isolation/namespace.ShownReadOnly",
		"isolation/namespace.DataDirs"},
}
