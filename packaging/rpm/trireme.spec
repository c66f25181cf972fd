# tools/package_full.sh builds this from finished files, which it puts into the folder "tree".
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global units trireme.service trireme-node.service

Name:           trireme
Version:        %{trireme_version}
Release:        1
Summary:        Kubernetes in one small program
License:        Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT AND MPL-2.0 AND LGPL-2.1-only
Group:          System Environment/Daemons
Packager:       Trireme maintainers <trireme@localhost>
AutoReqProv:    no
Requires:       glibc >= 2.34
Requires:       ca-certificates
Requires:       kmod
Requires:       tzdata
Requires:       (container-selinux if selinux-policy-targeted)
Requires(preun): systemd
Requires(postun): systemd

%description
A complete Kubernetes cluster on this machine: API server, controllers,
scheduler, kubelet, service proxy, overlay network and cluster DNS, with
containerd, runc, the CNI plugins, etcd, nginx, Helm and kubectl.
"trireme install" starts it.

%prep

%build

%install
cp -a %{_sourcedir}/tree/. %{buildroot}/

%preun
# Without the program the pods could not be stopped any more. State, images and volumes stay.
if [ "$1" = 0 ]; then
  systemctl --quiet disable --now %{units} || :
  trireme reset --keep-data || echo "Pods or their network could not be removed; a restart of the machine ends them." >&2
  find /usr/local/bin /opt/bin -maxdepth 1 -lname /usr/bin/trireme -delete 2>/dev/null || :
fi

%postun
# The running service has lost the programs of its release. Containers keep running.
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || :
  [ "$1" = 0 ] || systemctl try-restart %{units} || :
fi

%files
/usr/bin/trireme
/usr/libexec/trireme-programs
/usr/lib/systemd/system/trireme.service
/usr/lib/systemd/system/trireme-node.service
%dir /etc/trireme
%config(noreplace) /etc/trireme/config.yaml
/usr/share/bash-completion/completions/trireme
/usr/share/fish/vendor_completions.d/trireme.fish
/usr/share/zsh/site-functions/_trireme
%doc /usr/share/man/man8/trireme*.8.gz
%doc /usr/share/doc/trireme
%license /usr/share/licenses/trireme

%changelog
* %{trireme_date} Trireme maintainers <trireme@localhost> - %{trireme_version}-1
- See release-notes.md in /usr/share/doc/trireme.
