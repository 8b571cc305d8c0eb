// Reads manifests as an API server of Kubernetes does, and files of Compose as Compose does. Strict:
// a field that nobody knows is an error.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/api/pod"
	"k8s.io/kubernetes/pkg/apis/apps"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	appsvalidation "k8s.io/kubernetes/pkg/apis/apps/validation"
	"k8s.io/kubernetes/pkg/apis/batch"
	_ "k8s.io/kubernetes/pkg/apis/batch/install"
	batchvalidation "k8s.io/kubernetes/pkg/apis/batch/validation"
	"k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/apis/networking"
	_ "k8s.io/kubernetes/pkg/apis/networking/install"
	networkingvalidation "k8s.io/kubernetes/pkg/apis/networking/validation"
	"k8s.io/kubernetes/pkg/apis/policy"
	_ "k8s.io/kubernetes/pkg/apis/policy/install"
	policyvalidation "k8s.io/kubernetes/pkg/apis/policy/validation"
	"sigs.k8s.io/yaml"
)

const usage = `Usage: manifests kubernetes < MANIFESTS
       manifests compose FILE [PROFILE...]

Prints manifests as JSON, one a line, and the names of services; fails if anything is wrong.`

func main() {
	var err error
	switch words := os.Args[1:]; {
	case len(words) == 1 && words[0] == "kubernetes":
		err = readManifests(os.Stdin)
	case len(words) > 1 && words[0] == "compose":
		err = readCompose(words[1], words[2:])
	default:
		err = errors.New(usage)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func readManifests(input io.Reader) error {
	text, err := io.ReadAll(input)
	if err != nil {
		return err
	}
	decoder := serializer.NewCodecFactory(legacyscheme.Scheme, serializer.EnableStrict).UniversalDecoder()
	var problems []error
	for part := range bytes.SplitSeq(text, []byte("\n---\n")) {
		document := append(bytes.Clone(part), '\n')
		content, err := yaml.YAMLToJSONStrict(document)
		if string(content) == "null" {
			continue
		}
		if err == nil {
			err = readManifest(decoder, document)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%w in:\n%s", err, document))
		}
		fmt.Println(string(content))
	}
	return errors.Join(problems...)
}

func readManifest(decoder runtime.Decoder, document []byte) error {
	var head struct{ Kind string }
	if err := yaml.Unmarshal(document, &head); err != nil {
		return err
	}
	if head.Kind == "ServiceMonitor" {
		return yaml.UnmarshalStrict(document, &monitoring.ServiceMonitor{})
	}
	if head.Kind == "PrometheusRule" {
		return yaml.UnmarshalStrict(document, &monitoring.PrometheusRule{})
	}
	object, _, err := decoder.Decode(document, nil, nil)
	if err != nil {
		return err
	}
	return validate(object).ToAggregate()
}

// validate applies what decides whether an object may be created.
func validate(object runtime.Object) field.ErrorList {
	switch each := object.(type) {
	case *apps.StatefulSet:
		each.Namespace = "default"
		options := pod.GetValidationOptionsFromPodTemplate(&each.Spec.Template, nil)
		return appsvalidation.ValidateStatefulSet(each, appsvalidation.StatefulSetValidationOptions{}, options)
	case *batch.Job:
		// The API server adds the selector, so the Job is checked as a template, which has none.
		each.Spec.ManualSelector = nil
		options := pod.GetValidationOptionsFromPodTemplate(&each.Spec.Template, nil)
		return batchvalidation.ValidateJobTemplateSpec(&batch.JobTemplateSpec{Spec: each.Spec}, nil, nil, options)
	case *core.Pod:
		each.Namespace = "default"
		options := pod.GetValidationOptionsFromPodSpecAndMeta(&each.Spec, nil, &each.ObjectMeta, nil)
		return corevalidation.ValidatePodCreate(each, options)
	case *networking.NetworkPolicy:
		each.Namespace = "default"
		return networkingvalidation.ValidateNetworkPolicy(each, networkingvalidation.NetworkPolicyValidationOptions{})
	case *core.ConfigMap:
		each.Namespace = "default"
		return corevalidation.ValidateConfigMap(each)
	case *core.Service:
		each.Namespace = "default"
		// The server itself fills this in before it looks.
		if each.Spec.ClusterIP != "" {
			each.Spec.ClusterIPs = []string{each.Spec.ClusterIP}
		}
		return corevalidation.ValidateServiceCreate(each)
	case *core.ServiceAccount:
		each.Namespace = "default"
		return corevalidation.ValidateServiceAccount(each)
	case *policy.PodDisruptionBudget:
		each.Namespace = "default"
		options := policyvalidation.PodDisruptionBudgetValidationOptions{}
		return policyvalidation.ValidatePodDisruptionBudget(each, options)
	}
	return field.ErrorList{field.InternalError(nil, fmt.Errorf("nothing here validates a %T", object))}
}

func readCompose(file string, profiles []string) error {
	options, err := cli.NewProjectOptions([]string{file}, cli.WithProfiles(profiles))
	if err != nil {
		return err
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		return err
	}
	names := project.ServiceNames()
	slices.Sort(names)
	fmt.Println(strings.Join(names, "\n"))
	return nil
}
