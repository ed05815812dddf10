package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

const (
	manifestDir = "../../packaging/kubernetes"
	namespace   = "vegadb"
)

// manifests holds the objects defined in packaging/kubernetes.
type manifests struct {
	set      apps.StatefulSet
	backup   batch.CronJob
	restore  batch.CronJob
	undo     batch.CronJob
	services []core.Service
	budget   policy.PodDisruptionBudget
	claim    core.PersistentVolumeClaim
}

// readManifests decodes all files that kustomization.yaml lists. An unknown field is an error.
func readManifests(t *testing.T) *manifests {
	var kustomization struct {
		Namespace string
		Resources []string
	}
	text, err := os.ReadFile(filepath.Join(manifestDir, "kustomization.yaml"))
	if err == nil {
		err = yaml.Unmarshal(text, &kustomization)
	}
	if err != nil || kustomization.Namespace != namespace {
		t.Fatalf("reading kustomization.yaml: error %v, contents %+v; want the namespace vegadb", err, kustomization)
	}
	m := &manifests{}
	for _, name := range kustomization.Resources {
		text, err := os.ReadFile(filepath.Join(manifestDir, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, document := range strings.Split(string(text), "\n---\n") {
			m.add(t, name, []byte(document))
		}
	}
	return m
}

// add decodes one YAML document into the field of m that matches its kind. The file name is used
// only in failure messages.
func (m *manifests) add(t *testing.T, file string, document []byte) {
	var head struct {
		Kind, APIVersion string
		Metadata         struct{ Name string }
	}
	if err := yaml.Unmarshal(document, &head); err != nil {
		t.Fatal(err)
	}
	var into any
	switch head.APIVersion + " " + head.Kind {
	case "v1 Service":
		m.services = append(m.services, core.Service{})
		into = &m.services[len(m.services)-1]
	case "v1 PersistentVolumeClaim":
		into = &m.claim
	case "policy/v1 PodDisruptionBudget":
		into = &m.budget
	case "apps/v1 StatefulSet":
		into = &m.set
	case "batch/v1 CronJob":
		jobs := map[string]any{"vega-backup": &m.backup, "vega-restore": &m.restore, "vega-undo": &m.undo}
		into = jobs[head.Metadata.Name]
	default:
		t.Fatalf("%s contains an unexpected object: %+v", file, head)
	}
	if err := yaml.UnmarshalStrict(document, into); err != nil {
		t.Errorf("%s has an invalid %s: %v", file, head.Kind, err)
	}
}

// The test checks what strict decoding cannot: that the objects refer to each other correctly, that
// the restore and undo jobs never run on a schedule, and that the containers are locked down.
func TestManifests_AreConsistentWithEachOther(t *testing.T) {
	m := readManifests(t)
	template := m.set.Spec.Template
	// The probes must refer to ports that the container declares.
	ports := map[string]bool{}
	for _, p := range template.Spec.Containers[0].Ports {
		ports[p.Name] = true
	}
	for _, probe := range []*core.Probe{template.Spec.Containers[0].LivenessProbe, template.Spec.Containers[0].ReadinessProbe} {
		if name := probe.HTTPGet.Port.StrVal; !ports[name] {
			t.Errorf("a probe uses port %q, which the container does not declare", name)
		}
	}
	// Every Service must select the pods. The StatefulSet's own Service must also publish pods that
	// are not ready, because the nodes need each other's DNS names to form the cluster.
	headless := false
	for _, s := range m.services {
		if s.Spec.Selector["app"] != template.Labels["app"] {
			t.Errorf("service %s has the selector %v, which does not match the pods", s.Name, s.Spec.Selector)
		}
		headless = headless || (s.Name == m.set.Spec.ServiceName && s.Spec.ClusterIP == core.ClusterIPNone &&
			s.Spec.PublishNotReadyAddresses)
	}
	if !headless {
		t.Errorf("%s must be a headless service that publishes the addresses of pods that are not ready",
			m.set.Spec.ServiceName)
	}
	for _, selector := range []map[string]string{m.set.Spec.Selector.MatchLabels, m.budget.Spec.Selector.MatchLabels} {
		if selector["app"] != template.Labels["app"] {
			t.Errorf("selector %v does not match the pods", selector)
		}
	}
	for _, arg := range template.Spec.Containers[0].Args {
		if list, ok := strings.CutPrefix(arg, "--join="); ok && len(strings.Split(list, ",")) != int(*m.set.Spec.Replicas) {
			t.Errorf("want one address for each of the %d replicas, got %s", *m.set.Spec.Replicas, arg)
		}
	}
	// The restore and undo CronJobs change data, so they must run only when an operator starts
	// them.
	for name, job := range map[string]batch.CronJob{"restore": m.restore, "undo": m.undo} {
		if suspend := job.Spec.Suspend; suspend == nil || !*suspend {
			t.Errorf("the %s job is not suspended", name)
		}
	}
	backup := m.backup.Spec.JobTemplate.Spec.Template.Spec
	if backup.Volumes[0].PersistentVolumeClaim.ClaimName != m.claim.Name {
		t.Error("the backup job's volume does not refer to the PersistentVolumeClaim")
	}
	for _, spec := range []core.PodSpec{template.Spec, backup} {
		c := spec.Containers[0]
		if !*spec.SecurityContext.RunAsNonRoot || !*c.SecurityContext.ReadOnlyRootFilesystem || c.Resources.Limits.Memory().IsZero() {
			t.Errorf("container %s must run as non-root, with a read-only root file system "+
				"and a memory limit", c.Name)
		}
	}
}
