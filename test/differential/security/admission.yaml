apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: EventRateLimit
  configuration: {apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration, limits: [{type: SourceAndObject, qps: 1, burst: 1}]}
- name: ImagePolicyWebhook
  configuration: {imagePolicy: {kubeConfigFile: $FOLDER/image-webhook.yaml, retryBackoff: 1}}
- name: PodNodeSelector
  configuration: {podNodeSelectorPluginConfig: {configured-plugins: pool=a}}
- name: ValidatingAdmissionWebhook
  configuration: {apiVersion: apiserver.config.k8s.io/v1, kind: WebhookAdmissionConfiguration, kubeConfigFile: $FOLDER/webhook-users.yaml}
