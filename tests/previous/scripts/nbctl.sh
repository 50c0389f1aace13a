# ovn-nbctl in general
ovn-nbctl --db=$NB $PATIENT --no-shuffle-remotes --wait=hv --print-wait-time init -- show -- sync
ovn-nbctl --preview --json --check=policy.txt --outside=outside.toml --well-behaved ls-add spare
ovn-nbctl --format=json --data=json --pretty list ACL
ovn-nbctl --no-wait --oneline --bare --no-headings --columns=name find Logical_Switch
ovn-nbctl --id=@set create Address_Set name=a -- set Address_Set a addresses=x -- add Address_Set a addresses y \
    -- remove Address_Set a addresses x -- get Address_Set a addresses -- clear Address_Set a addresses \
    -- destroy Address_Set a -- wait-until Logical_Switch web -- comment text
ovn-nbctl --dry-run --inactivity-probe=0 set-connection punix:more.sock -- get-connection -- del-connection \
    -- --bootstrap set-ssl key cert ca -- get-ssl -- del-ssl

# ovn-nbctl for switches
ovn-nbctl ls-add web  # 1
ovn-nbctl --add-duplicate ls-add s -- ls-list -- --may-exist lsp-add s p vm1 7 -- lsp-list s -- lsp-get-parent p \
    -- lsp-get-tag p -- lsp-set-addresses p unknown -- lsp-get-addresses p -- lsp-set-port-security p \
    -- lsp-get-port-security p -- lsp-get-up p -- lsp-set-enabled p disabled -- lsp-get-enabled p \
    -- lsp-set-type p localport -- lsp-get-type p -- lsp-set-options p a=b -- lsp-get-options p -- lsp-get-ls p \
    -- lsp-add-router-port s s-r r-s -- lsp-add-localnet-port s s-net physnet2
ovn-nbctl lsp-del p -- --if-exists ls-del s
ovn-nbctl --liveness fwd-group-add group web 10.0.1.99 02:00:00:00:01:99 vm1 -- fwd-group-list -- fwd-group-del group
ovn-nbctl lsp-hc-add vm1 tcp 10.0.1.250 80 10.0.1.2 -- lsp-hc-list vm1 -- lsp-hc-del vm1

# ovn-nbctl for rules
ovn-nbctl --fair meter-add m drop 10 pktps -- meter-list -- pg-add g -- pg-set-ports g vm1 -- pg-get-ports g
ovn-nbctl --id=@sample create Sample metadata=7 -- --log --type=port-group --name=n --severity=info --meter=m \
    --label=1 --apply-after-lb --tier=1 --sample-new=@sample --sample-est=@sample acl-add g from-lport 1 ip allow
ovn-nbctl --all acl-list web -- acl-del g -- pg-del g
ovn-nbctl --dry-run copp-add c arp m -- copp-list c -- ls-copp-add c web -- lr-copp-add c r1 -- copp-del c arp
ovn-nbctl qos-add web to-lport 1 ip dscp=1 -- qos-list web -- qos-del web -- meter-del m
ovn-nbctl mirror-add m lport both vm3 -- mirror-rule-add m 1 ip skip -- lsp-attach-mirror vm1 m -- mirror-list \
    -- lsp-detach-mirror vm1 m -- mirror-rule-del m -- mirror-del m
ovn-nbctl nf-add f 1 vm1 vm3 -- nfg-add g 1 inline -- nfg-add-nf g f -- nf-list -- nfg-list -- nfg-del-nf g f \
    -- nfg-del g -- nf-del f

# ovn-nbctl for routers
ovn-nbctl lr-add r -- lr-list -- lrp-add r rp 02:00:00:00:07:01 10.7.0.1/24 -- lrp-list r \
    -- lrp-set-gateway-chassis rp node1 -- lrp-get-gateway-chassis rp -- lrp-set-options rp a=b \
    -- lrp-set-enabled rp enabled -- lrp-get-enabled rp -- lrp-set-redirect-type rp overlay -- lrp-get-redirect-type rp
ovn-nbctl --dry-run --ecmp --ecmp-symmetric-reply --policy=dst-ip --route-table=t --bfd \
    lr-route-add r 10.8.0.0/24 10.7.0.2 rp -- lr-route-list r -- lr-route-del r
ovn-nbctl --chain=c --output-port=rp lr-policy-add r 1 ip4 reroute 10.7.0.2 -- lr-policy-list r -- lr-policy-del r
ovn-nbctl --dry-run --stateless --add-route --gateway-port=rp lr-nat-add r dnat_and_snat 10.7.0.5 10.8.0.5 \
    -- --portrange --priority=1 --match=tcp lr-nat-add r snat 10.7.0.6 10.8.0.6 1000-2000 -- lr-nat-list r \
    -- create Address_Set name=far -- --is-exempted lr-nat-update-ext-ip r dnat_and_snat 10.7.0.5 far -- lr-nat-del r
ovn-nbctl static-mac-binding-add rp 10.7.0.2 02:00:00:00:07:02 -- static-mac-binding-list \
    -- static-mac-binding-del rp 10.7.0.2
ovn-nbctl lrp-del-gateway-chassis rp node1 -- lrp-del rp -- lr-del r
ovn-nbctl ha-chassis-group-add h -- ha-chassis-group-add-chassis h node1 1 -- ha-chassis-group-list \
    -- ha-chassis-group-set-chassis-prio h node1 2 -- ha-chassis-group-remove-chassis h node1 -- ha-chassis-group-del h

# ovn-nbctl for load balancers
ovn-nbctl --reject lb-add b 10.0.9.2:80 10.0.1.2:80 -- --event --template lb-add t ^vip:80 ^backends tcp ipv4 -- lb-list
ovn-nbctl lr-lb-add r1 b -- lr-lb-list r1 -- lr-lb-del r1 b -- ls-lb-add db b -- ls-lb-list db -- ls-lb-del db b \
    -- lb-del b -- lb-del t

# ovn-nbctl for DHCP
ovn-nbctl dhcp-options-create 10.0.2.0/24 -- dhcp-options-list
uuid DHCP_Options cidr=10.0.2.0/24 >row
ovn-nbctl dhcp-options-set-options $(<row) lease_time=60 -- dhcp-options-get-options $(<row) \
    -- lsp-set-dhcpv4-options db1 $(<row) -- lsp-get-dhcpv4-options db1 -- lsp-set-dhcpv6-options db1 \
    -- lsp-get-dhcpv6-options db1 -- dhcp-options-del $(<row)

# apply and export (since 26.3.13)
printf '[switch.applied]\nsubnet = "10.0.77.0/24"\n' >applied.toml
pyovn apply --diff --json applied.toml  # 1
pyovn apply --yes --adopt --preview --check=policy.txt --outside=outside.toml --well-behaved --wait applied.toml
pyovn apply --diff applied.toml
pyovn export --yaml
