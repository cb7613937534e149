package ec2

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/command"
	"github.com/meros-project/meros/master/pool/pooltest"
)

const moto = "/var/cache/meros/moto/bin/moto_server" // from .ci/install

// TestMain runs the tests again in a network namespace with only loopback, and with none of the
// caller's AWS settings. It needs root.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_EC2_PROGRAM") != "" {
		if links, err := net.Interfaces(); err != nil || slices.ContainsFunc(links, func(l net.Interface) bool { return l.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
			fmt.Println("refusing to run with a network other than loopback:", links, err)
			os.Exit(1)
		}
		os.Exit(m.Run())
	}
	if err := isolate(); err != nil {
		fmt.Println("the tests in their network namespace:", err)
		os.Exit(1)
	}
}

func isolate() error {
	home, err := os.MkdirTemp("", "meros-ec2-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(home)
	program := filepath.Join(home, "meros-ec2")
	if out, err := exec.Command("go", "build", "-o", program, "./cmd/meros-ec2").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	cmd := exec.Command("unshare", append([]string{"--net", "--pid", "--fork", "--kill-child", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}, os.Args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TEST_EC2_PROGRAM=" + program, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=made-up", "AWS_SECRET_ACCESS_KEY=made-up"}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

func providerAt(endpoint string) *Provider {
	return New(aws.Config{BaseEndpoint: &endpoint, Credentials: credentials.NewStaticCredentialsProvider("made-up", "made-up", "")})
}

func request(key string) pool.Request {
	return pool.Request{Key: key, Masters: []string{"master.test:5050"}, JoinToken: "token", Attributes: "meros.machine:" + key,
		Scope: pool.Scope{Cluster: "c-1", Pool: "p", Settings: map[string]string{"region": "eu-west-1"}},
		Type: pool.Type{Name: "m5.large", Resources: "cpus:2;mem:7000", Settings: map[string]string{"image": "ami-1",
			"meros_url": "https://files.test/meros", "meros_sha256": strings.Repeat("a", 64), "reclaim_notice": "/run/notice"}}}
}

// fake has the rules that moto lacks: client tokens, a listing that lags and has pages, and faults.
type fake struct {
	mu        sync.Mutex
	instances []*instance
	lag       int    // listings that miss a new instance
	refuse    string // the error code of each launch
	loseReply bool   // of the next launch
	launches  int
	tagPolicy bool   // only an instance with the cluster's tag may be terminated
	blind     string // the error code of each listing
}

type instance struct {
	launch url.Values
	tags   map[string]string
	hidden int
	state  string
}

func (f *fake) start(t *testing.T) string {
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	return server.URL
}

func (f *fake) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fake) xml(n int) string {
	text := fmt.Sprintf("<item><instanceId>i-%d</instanceId><instanceState><name>%s</name></instanceState><tagSet>", n, f.instances[n].state)
	for key, value := range f.instances[n].tags {
		text += fmt.Sprintf("<item><key>%s</key><value>%s</value></item>", key, value)
	}
	return text + "</tagSet></item>"
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = r.ParseForm()
	var body, code string
	switch r.Form.Get("Action") {
	case "RunInstances":
		body, code = f.run(r.Form)
	case "DescribeInstances":
		n, known := f.named(r.Form)
		switch {
		case f.blind != "":
			code = f.blind
		case known:
			body = "<reservationSet><item><instancesSet>" + f.xml(n) + "</instancesSet></item></reservationSet>"
		case r.Form.Has("InstanceId.1"):
			code = "InvalidInstanceID.NotFound"
		default:
			body = f.describe(r.Form)
		}
	case "TerminateInstances":
		n, known := f.named(r.Form)
		switch {
		case f.tagPolicy && (!known || f.instances[n].tags[tagCluster] == ""):
			code = "UnauthorizedOperation"
		case known:
			f.instances[n].state = "terminated"
		default:
			code = "InvalidInstanceID.NotFound"
		}
	}
	if code != "" {
		http.Error(w, "<Response><Errors><Error><Code>"+code+"</Code><Message>no</Message></Error></Errors></Response>", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintf(w, "<%sResponse><requestId>r</requestId>%s</%[1]sResponse>", r.Form.Get("Action"), body)
}

func (f *fake) named(form url.Values) (n int, known bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(form.Get("InstanceId.1"), "i-"))
	return n, err == nil && n < len(f.instances)
}

func (f *fake) run(form url.Values) (body, code string) {
	f.launches++
	n := slices.IndexFunc(f.instances, func(i *instance) bool { return i.launch.Get("ClientToken") == form.Get("ClientToken") })
	switch {
	case len(form.Get("ClientToken")) > 64:
		return "", "InvalidParameterValue"
	case n >= 0 && f.instances[n].launch.Encode() != form.Encode():
		return "", "IdempotentParameterMismatch"
	case n >= 0 && f.instances[n].state == "terminated":
		return "", "IdempotentInstanceTerminated"
	case n < 0 && f.refuse != "":
		return "", f.refuse
	case n < 0:
		i := &instance{launch: form, tags: map[string]string{}, hidden: f.lag, state: "pending"}
		for k := 1; form.Has(fmt.Sprintf("TagSpecification.1.Tag.%d.Key", k)); k++ {
			i.tags[form.Get(fmt.Sprintf("TagSpecification.1.Tag.%d.Key", k))] = form.Get(fmt.Sprintf("TagSpecification.1.Tag.%d.Value", k))
		}
		n, f.instances = len(f.instances), append(f.instances, i)
	}
	if f.loseReply {
		f.loseReply = false
		panic(http.ErrAbortHandler)
	}
	return "<instancesSet>" + f.xml(n) + "</instancesSet>", ""
}

// describe returns one instance a page.
func (f *fake) describe(form url.Values) string {
	from, _ := strconv.Atoi(form.Get("NextToken"))
	for n := from; n < len(f.instances); n++ {
		i := f.instances[n]
		i.hidden--
		matches := i.hidden < 0
		for k := 1; form.Has(fmt.Sprintf("Filter.%d.Name", k)); k++ {
			matches = matches && i.tags[strings.TrimPrefix(form.Get(fmt.Sprintf("Filter.%d.Name", k)), "tag:")] == form.Get(fmt.Sprintf("Filter.%d.Value.1", k))
		}
		if matches {
			return fmt.Sprintf("<reservationSet><item><instancesSet>%s</instancesSet></item></reservationSet><nextToken>%d</nextToken>", f.xml(n), n+1)
		}
	}
	return ""
}

func TestProvider_KeepsTheContract(t *testing.T) {
	endpoint := (&fake{lag: 5}).start(t)
	pooltest.TestProvider(t, func() pool.Provider { return providerAt(endpoint) }, request(""))
}

func TestProgram_KeepsTheContract(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", (&fake{lag: 5}).start(t))
	pooltest.TestProvider(t, func() pool.Provider { return command.Provider{Command: []string{os.Getenv("TEST_EC2_PROGRAM")}} }, request(""))
}

func certain(err error) bool {
	return errors.Is(err, pool.ErrNoCapacity) || errors.Is(err, pool.ErrRejected)
}

func TestCreate_ALostReplyMakesNoSecondMachine(t *testing.T) {
	f, ctx, r := &fake{lag: 1000, loseReply: true}, t.Context(), request("a")
	p := providerAt(f.start(t))
	_, err := p.Create(ctx, r)
	require.Error(t, err)
	require.False(t, certain(err))
	m, err := p.Create(ctx, r)
	require.NoError(t, err)
	require.Equal(t, "i-0", m.ID)

	changed := request("a")
	changed.Type.Settings["image"] = "ami-2"
	_, err = p.Create(ctx, changed)
	require.ErrorContains(t, err, "IdempotentParameterMismatch")
	require.False(t, certain(err))

	require.NoError(t, p.Delete(ctx, r.Scope, m), "before it is listed")
	require.NoError(t, p.Delete(ctx, r.Scope, pool.Machine{Key: "b", ID: "i-7"}))
	m, err = p.Create(ctx, r)
	require.NoError(t, err)
	require.True(t, m.Ended)

	f.change(func() { f.instances[0].hidden = 0 })
	m, err = p.Create(ctx, changed)
	require.NoError(t, err)
	require.Equal(t, pool.Machine{Key: "a", ID: "i-0", Type: "m5.large", Ended: true}, m)
	f.change(func() { require.Len(t, f.instances, 1) })
}

func TestCreate_TellsErrorsApartAndDoesNotRetry(t *testing.T) {
	for code, want := range map[string]error{"InsufficientInstanceCapacity": pool.ErrNoCapacity, "VcpuLimitExceeded": pool.ErrNoCapacity,
		"VolumeLimitExceeded": pool.ErrNoCapacity, "MaxIOPSLimitExceeded": pool.ErrNoCapacity,
		"AuthFailure.ServiceLinkedRoleCreationNotPermitted": pool.ErrRejected, "AuthFailure": nil,
		"InvalidAMIID.NotFound": pool.ErrRejected, "UnauthorizedOperation": pool.ErrRejected, "RequestLimitExceeded": nil, "InternalError": nil} {
		f := &fake{refuse: code}
		_, err := providerAt(f.start(t)).Create(t.Context(), request("a"))
		require.ErrorContains(t, err, code)
		require.True(t, errors.Is(err, want) || want == nil && !certain(err), code)
		f.change(func() { require.Equal(t, 1, f.launches) })
	}
}

func TestDelete_UnderAPolicyThatNeedsTags(t *testing.T) {
	for name, c := range map[string]struct {
		instances []*instance
		blind     string
		gone      bool
	}{
		"Forgotten":             {gone: true},
		"TerminatedWithoutTags": {instances: []*instance{{state: "terminated"}}, gone: true},
		"RunningWithoutTags":    {instances: []*instance{{state: "running"}}},
		"StoppedWithoutTags":    {instances: []*instance{{state: "stopped"}}},
		"LookupFails":           {blind: "RequestLimitExceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{tagPolicy: true, instances: c.instances, blind: c.blind}
			err := providerAt(f.start(t)).Delete(t.Context(), request("a").Scope, pool.Machine{Key: "a", ID: "i-0"})
			if c.gone {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "UnauthorizedOperation")
			}
		})
	}
}

func TestCheck_NamesTheSetting(t *testing.T) {
	for setting, want := range map[string]string{"subnet=s": "", "imag=x": `"imag" is unknown`, "region=x": `"region" is unknown`, "image=": "image is missing",
		"disk_gib=100": "root_device", "meros_url=ftp://x": "the URL of meros", "slave_flags=--master=x": "slave_flags: --master is set by the pool"} {
		r := request("a")
		key, value, _ := strings.Cut(setting, "=")
		r.Type.Settings[key] = value
		if err := new(Provider).Check(t.Context(), pool.Pool{Settings: r.Settings, Types: []pool.Type{r.Type}}); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
	require.ErrorContains(t, new(Provider).Check(t.Context(), pool.Pool{Types: []pool.Type{{}}}), "region is missing")
}

func TestLaunch_PassesSlaveFlags(t *testing.T) {
	r := request("a")
	r.Settings["slave_flags"] = "--image-registry docker.io"
	launch, err := launchOf(r)
	require.NoError(t, err)
	data, err := base64.StdEncoding.DecodeString(*launch.UserData)
	require.NoError(t, err)
	require.Contains(t, string(data), `\"image-registry\":\"docker.io\"`)
}

func TestMoto_UnderstandsTheRequests(t *testing.T) {
	const endpoint = "http://127.0.0.1:5000"
	server := exec.Command(moto, "-H", "127.0.0.1", "-p", "5000")
	require.NoError(t, server.Start())
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	p, ctx, r, spot := providerAt(endpoint), t.Context(), request("a"), request("b")
	require.Eventually(t, func() bool { _, err := p.List(ctx, r.Scope); return err == nil }, 5*time.Minute, 200*time.Millisecond)
	images, err := p.client.DescribeImages(ctx, &sdk.DescribeImagesInput{}, in(r.Scope))
	require.NoError(t, err)
	subnets, err := p.client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{}, in(r.Scope))
	require.NoError(t, err)
	group, err := p.client.CreateSecurityGroup(ctx, &sdk.CreateSecurityGroupInput{GroupName: aws.String("g"), Description: aws.String("g")}, in(r.Scope))
	require.NoError(t, err)
	r.Settings["subnet"], r.Settings["security_groups"] = *subnets.Subnets[1].SubnetId, *group.GroupId
	r.Type.Settings["image"], spot.Type.Settings["image"] = *images.Images[0].ImageId, *images.Images[0].ImageId
	r.Type.Settings["disk_gib"], r.Type.Settings["root_device"] = "100", "/dev/sda1"
	spot.Type.Reclaimable, spot.Type.Settings["instance_type"] = true, "c5.xlarge"

	launch := func(r pool.Request) (pool.Machine, types.Instance, string) {
		m, err := p.Create(ctx, r)
		require.NoError(t, err)
		found, err := p.client.DescribeInstances(ctx, &sdk.DescribeInstancesInput{InstanceIds: []string{m.ID}}, in(r.Scope))
		require.NoError(t, err)
		attribute, err := p.client.DescribeInstanceAttribute(ctx, &sdk.DescribeInstanceAttributeInput{InstanceId: &m.ID, Attribute: types.InstanceAttributeNameUserData}, in(r.Scope))
		require.NoError(t, err)
		data, err := base64.StdEncoding.DecodeString(*attribute.UserData.Value)
		require.NoError(t, err)
		return m, found.Reservations[0].Instances[0], string(data)
	}
	a, instance, data := launch(r)
	require.Equal(t, types.InstanceTypeM5Large, instance.InstanceType)
	require.Equal(t, r.Settings["subnet"], *instance.SubnetId)
	require.Equal(t, *group.GroupId, *instance.SecurityGroups[0].GroupId)
	require.Empty(t, instance.InstanceLifecycle)
	require.Nil(t, instance.IamInstanceProfile)
	require.Contains(t, data, `\"attributes\":\"meros.machine:a\"`)
	require.NotContains(t, data, "reclaim-notice")
	volumes, err := p.client.DescribeVolumes(ctx, &sdk.DescribeVolumesInput{VolumeIds: []string{*instance.BlockDeviceMappings[0].Ebs.VolumeId}}, in(r.Scope))
	require.NoError(t, err)
	require.EqualValues(t, 100, *volumes.Volumes[0].Size)

	b, instance, data := launch(spot)
	require.Equal(t, types.InstanceTypeC5Xlarge, instance.InstanceType)
	require.Equal(t, types.InstanceLifecycleTypeSpot, instance.InstanceLifecycle)
	require.Contains(t, data, `\"reclaim-notice\":\"/run/notice\"`)

	require.NoError(t, p.Delete(ctx, r.Scope, pool.Machine{Key: "a"}))
	require.NoError(t, p.Delete(ctx, r.Scope, pool.Machine{Key: "c", ID: "i-0123456789abcdef0"}))
	a.Ended = true
	list, err := p.List(ctx, r.Scope)
	require.NoError(t, err)
	require.ElementsMatch(t, []pool.Machine{a, b}, list)
	r.Pool = "other"
	list, err = p.List(ctx, r.Scope)
	require.NoError(t, err)
	require.Empty(t, list)
}
