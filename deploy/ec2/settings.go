package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	cloudinit "github.com/meros-project/meros/deploy/cloud-init"
	"github.com/meros-project/meros/master/pool"
)

const (
	maxUserData = 16 << 10
	// spotNotice is only written into user data. The slave on the instance reads it.
	spotNotice = "http://169.254.169.254/latest/meta-data/spot/instance-action"
	// typeSettings may also be given for the whole pool.
	typeSettings = "disk_gib image instance_profile instance_type key_name meros_sha256 meros_url reclaim_notice root_device security_groups slave_flags subnet"
)

// Check implements pool.Checker. It does not call EC2.
func (*Provider) Check(_ context.Context, p pool.Pool) error {
	for i, t := range p.Types {
		if _, err := launchOf(pool.Request{Scope: pool.Scope{Settings: p.Settings}, Type: t, Attributes: t.Attributes, JoinToken: "any"}); err != nil {
			return fmt.Errorf("types[%d]: %w", i, err)
		}
	}
	return nil
}

// launchOf returns equal parameters for equal requests, as a client token demands.
func launchOf(r pool.Request) (*sdk.RunInstancesInput, error) {
	if r.Settings["region"] == "" {
		return nil, errors.New("the pool's setting region is missing (allowed: a region such as eu-west-1)")
	}
	s := maps.Clone(r.Settings)
	delete(s, "region")
	maps.Copy(s, r.Type.Settings)
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if !slices.Contains(strings.Fields(typeSettings), key) {
			return nil, fmt.Errorf("the setting %q is unknown (allowed: region for the pool, and %s)", key, typeSettings)
		}
	}
	for _, key := range []string{"image", "meros_url", "meros_sha256"} {
		if s[key] == "" {
			return nil, fmt.Errorf("the setting %s is missing (allowed: one of the type or of the pool)", key)
		}
	}
	optional := func(key string) *string {
		if s[key] == "" {
			return nil
		}
		return aws.String(s[key])
	}
	launch := &sdk.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1), ImageId: optional("image"),
		InstanceType: types.InstanceType(cmp.Or(s["instance_type"], r.Type.Name)), SubnetId: optional("subnet"), KeyName: optional("key_name"),
		InstanceInitiatedShutdownBehavior: types.ShutdownBehaviorTerminate,
		MetadataOptions:                   &types.InstanceMetadataOptionsRequest{HttpTokens: types.HttpTokensStateRequired, HttpPutResponseHopLimit: aws.Int32(1)}}
	if groups := s["security_groups"]; groups != "" {
		launch.SecurityGroupIds = strings.Fields(strings.ReplaceAll(groups, ",", " "))
	}
	if name := optional("instance_profile"); name != nil {
		launch.IamInstanceProfile = &types.IamInstanceProfileSpecification{Name: name}
	}
	if text := s["disk_gib"]; text != "" {
		size, err := strconv.ParseInt(text, 10, 32)
		if err != nil || size < 1 || size > 65536 || s["root_device"] == "" {
			return nil, fmt.Errorf("the setting disk_gib is %.40q (allowed: 1 to 65536, together with the image's root_device, such as /dev/xvda)", text)
		}
		launch.BlockDeviceMappings = []types.BlockDeviceMapping{{DeviceName: optional("root_device"),
			Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(int32(size)), DeleteOnTermination: aws.Bool(true)}}}
	}
	flags, err := cloudinit.ParseFlags(s["slave_flags"])
	if err != nil {
		return nil, fmt.Errorf("the setting slave_flags: %w", err)
	}
	if r.Type.Reclaimable {
		launch.InstanceMarketOptions = &types.InstanceMarketOptionsRequest{MarketType: types.MarketTypeSpot, SpotOptions: &types.SpotMarketOptions{
			SpotInstanceType: types.SpotInstanceTypeOneTime, InstanceInterruptionBehavior: types.InstanceInterruptionBehaviorTerminate}}
		flags = append(flags, "--reclaim-notice="+cmp.Or(s["reclaim_notice"], spotNotice))
	}
	data, err := cloudinit.UserData(r, cloudinit.Binary{URL: s["meros_url"], SHA256: s["meros_sha256"]}, flags...)
	if err != nil {
		return nil, err
	}
	if len(data) > maxUserData {
		return nil, fmt.Errorf("the user data has %d bytes (allowed: %d); shorten the attributes or slave_flags", len(data), maxUserData)
	}
	launch.UserData = aws.String(base64.StdEncoding.EncodeToString([]byte(data)))
	var tags []types.Tag
	for _, tag := range [][2]string{{"Name", r.Key}, {tagCluster, string(r.Cluster)}, {tagPool, r.Pool}, {tagKey, r.Key}, {tagType, r.Type.Name}} {
		tags = append(tags, types.Tag{Key: &tag[0], Value: &tag[1]})
	}
	launch.TagSpecifications = []types.TagSpecification{{ResourceType: types.ResourceTypeInstance, Tags: tags}, {ResourceType: types.ResourceTypeVolume, Tags: tags}}
	return launch, nil
}
